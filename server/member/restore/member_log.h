#pragma once

// Lets a restore go on with the log of a former member, which may have outlasted every state. These functions change
// none of that member's data.

#include <string>
#include "absl/status/statusor.h"
#include "server/member/restore/restore.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Puts into `dir` the state with which the cluster of the data directory `options.with_log` has begun. Fails unless
// that state was empty, and `options` or the directory give the ids of the initial members.
absl::Status MakeInitialState(const RestoreOptions& options, const std::string& dir);

// Applies all entries of `options.with_log` that can be joined to `store`, committed or not, as a recovery does. Fails
// if there is none, or if the log is in use or of another cluster.
absl::Status ReplayMemberLog(const RestoreOptions& options, storage::StateStore* store, Restored* restored);

}  // namespace keel::server
