#pragma once

// Serves proto/keel_locks.proto, for the locks of leased keys and for those of `layers`.

#include <vector>
#include "proto/keel_locks.pb.h"
#include "server/store/store.h"

namespace keel::server {

class LockSource;
using LockSources = std::vector<const LockSource*>;

// The work checks the rights to each lock, and apply checks those of a break again. The name is for the audit log.
Needs NeedsOf(const api::LockListRequest& request);
Needs NeedsOf(const api::LockBreakRequest& request);

// Returns the longest TTL of all holders and waiters in this member's state. It blocks while it reads every lock.
absl::StatusOr<absl::Duration> LongestLockTtl(const Store& store, const LockSources& layers);

// `store` and `layers` outlive the call.
void ListLocks(Store& store, const LockSources& layers, const Caller& caller, const api::LockListRequest& request,
               api::LockListResponse* response, Done done);
void BreakLock(Store& store, const LockSources& layers, const Caller& caller, const api::LockBreakRequest& request,
               api::LockBreakResponse* response, Done done);

}  // namespace keel::server
