#pragma once

#include "absl/status/status.h"
#include "storage/state/auth_book.h"

namespace keel::server {

// Applies one change of users, roles or settings. Pure. On an error, which is meant for the client, `book` is
// unchanged. kInternal means that this version does not know the operation.
absl::Status ApplyAuthChange(const auth::Change& change, storage::AuthBook* book);

// Returns true if the change may take a right away from any user.
bool MayRevoke(const auth::Change& change);

}  // namespace keel::server
