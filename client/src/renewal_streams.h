#pragma once

// Renewals of sessions, on one lasting stream per connection: opening a stream costs a member more than a renewal does.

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

// A stream serves only the case in which all goes well. Connecting, logging in and judging errors are left to a
// KeepAliveCall, which renews whenever there is no stream to use, and repeats what a failed stream left unanswered.
//
// Thread-safe. Owned by its Core.
class RenewalStreams {
 public:
  // The TTL from now on; zero: the lease is gone.
  using Completion = std::function<void(absl::StatusOr<absl::Duration>)>;

  explicit RenewalStreams(Core* core) : core_(*core) {}

  // `done` is called once within `timeout`, here or on a thread of the Core. The stream stays open for `keep_open`.
  void Renew(LeaseId lease, absl::Duration timeout, absl::Duration keep_open, Completion done);

 private:
  class Stream;

  // Null: the route has no connection yet, or the client has no token.
  std::shared_ptr<Stream> StreamOn(const Route& route);
  void Forget(const Connection* connection);
  void RenewByOwnCall(LeaseId lease, absl::Duration timeout, Completion done);

  Core& core_;
  absl::Mutex mu_;
  absl::flat_hash_map<const Connection*, std::shared_ptr<Stream>> streams_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::client
