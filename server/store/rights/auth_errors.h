#pragma once

#include "absl/status/status.h"

namespace keel::server {

inline absl::Status UsersPreventDowngradeError() {
  return absl::FailedPreconditionError(
      "version 0.1 has no users or roles and would let everybody in; disable authentication and delete all users and "
      "roles before the downgrade");
}

}  // namespace keel::server
