#pragma once

// The errors for a member that forgot what it promised.

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/str_format.h"

namespace keel::storage {

inline absl::Status OtherDirectoryError(uint64_t member_id) {
  return absl::FailedPreconditionError(absl::StrFormat(
      "member %x speaks from another data directory than the cluster knows it by: what it promised is lost; use "
      "`keelctl member replace`, and start the new member with an empty directory",
      member_id));
}
inline absl::Status OlderDirectoryError(uint64_t member_id) {
  return absl::FailedPreconditionError(absl::StrFormat(
      "the data directory of member %x is older than what the member has promised since; use "
      "`keelctl member replace`, and start the new member with an empty directory",
      member_id));
}

}  // namespace keel::storage
