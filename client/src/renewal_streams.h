#pragma once

// Renews sessions' leases over one long-lived stream per connection, because opening a stream costs a member more than
// a renewal does.

#include <functional>
#include <memory>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "keel/types.h"

namespace keel::client {

class Core;
struct Connection;
struct Route;

// The streams are only a fast path. If there is no stream, or it fails before answering, the renewal falls back to a
// KeepAliveCall, which can connect, log in and interpret errors.
//
// Thread-safe. Owned by its Core.
class RenewalStreams {
 public:
  // Receives the renewed TTL, or zero if the lease is gone.
  using Completion = std::function<void(absl::StatusOr<absl::Duration>)>;

  explicit RenewalStreams(Core* core) : core_(*core) {}

  // Renews the lease. Calls `done` once within `timeout`, either inline or on a client thread. The stream stays open
  // for `keep_open`, so that the next renewal can reuse it.
  void Renew(LeaseId lease, absl::Duration timeout, absl::Duration keep_open, Completion done);

 private:
  class Stream;

  // Returns null if the route has no connection yet or the client has no token.
  std::shared_ptr<Stream> StreamOn(const Route& route);
  void Forget(const Connection* connection);
  void RenewByOwnCall(LeaseId lease, absl::Duration timeout, Completion done);

  Core& core_;
  absl::Mutex mu_;
  absl::flat_hash_map<const Connection*, std::shared_ptr<Stream>> streams_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::client
