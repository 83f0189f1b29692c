#pragma once

#include "absl/status/status.h"
#include "storage/state/auth_book.h"

namespace keel::server {

// Executes one change of users, roles or settings. Pure. An error is the caller's answer, and `book` is unchanged then.
// kInternal: this version does not know the operation.
absl::Status ApplyAuthChange(const auth::Change& change, storage::AuthBook* book);

// False: the change takes no right from anybody.
bool MayRevoke(const auth::Change& change);

}  // namespace keel::server
