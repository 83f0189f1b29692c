#pragma once

// Lets a restore go on with the logs of former members, which may have outlasted every state. These functions change
// none of those members' data.

#include <functional>
#include <string>
#include "absl/status/statusor.h"
#include "server/member/restore/restore.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Puts into `dir` the state with which the cluster of the data directories `options.with_logs` has begun. Fails unless
// that state was empty, and `options` or a directory give the ids of the initial members.
absl::Status MakeInitialState(const RestoreOptions& options, const std::string& dir);

// Applies the newest log that `options.with_logs` can be joined to on top of `store`, committed or not, as a recovery
// does. Fails if no log reaches `store`, or if a log is in use, or may be of another cluster or side. If the logs'
// cluster may have been restored from `store`, it calls `adjust` to repeat what that restore has changed in it.
absl::Status ReplayMemberLogs(const RestoreOptions& options, const std::function<absl::Status()>& adjust,
                              storage::StateStore* store, Restored* restored);

}  // namespace keel::server
