#pragma once

// Errors of authentication and authorization. Clients compare these texts.

#include "absl/status/status.h"

namespace keel::server {

inline absl::Status UserNameEmpty() { return absl::InvalidArgumentError("etcdserver: user name is empty"); }
inline absl::Status RoleNameEmpty() { return absl::InvalidArgumentError("etcdserver: role name is empty"); }
inline absl::Status LoginFailed() {
  return absl::InvalidArgumentError("etcdserver: authentication failed, invalid user ID or password");
}
inline absl::Status PermissionNotGiven() { return absl::InvalidArgumentError("etcdserver: permission not given"); }
inline absl::Status InvalidAuthManagement() {
  return absl::InvalidArgumentError("etcdserver: invalid auth management");
}
inline absl::Status AuthRevisionOld() {
  return absl::InvalidArgumentError("etcdserver: revision of auth store is old");
}
inline absl::Status PermissionDenied() { return absl::PermissionDeniedError("etcdserver: permission denied"); }
inline absl::Status InvalidToken() { return absl::UnauthenticatedError("etcdserver: invalid auth token"); }
inline absl::Status UserNotFound() { return absl::FailedPreconditionError("etcdserver: user name not found"); }
inline absl::Status RoleNotFound() { return absl::FailedPreconditionError("etcdserver: role name not found"); }
inline absl::Status AuthNotEnabled() {
  return absl::FailedPreconditionError("etcdserver: authentication is not enabled");
}

inline absl::Status UsersPreventDowngradeError() {
  return absl::FailedPreconditionError(
      "version 0.1 has no users or roles and would let everybody in; disable authentication and delete all users and "
      "roles before the downgrade");
}

}  // namespace keel::server
