#pragma once

// Publishes a member's changed peer URLs as a membership change, and logs why the member has no leader yet. It works
// from the member's start until a leader has reached it and the member list has its address.

#include <functional>
#include <memory>

#include "absl/time/time.h"
#include "base/clock.h"
#include "raft/node.h"
#include "server/cluster/membership/member_changer.h"
#include "server/cluster/membership/own_address.h"
#include "server/cluster/peer/peer_network.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Thread-safe.
class AddressKeeper {
 public:
  struct Options {
    uint64_t member_id = 0;
    PeerUrls urls;           // The peer URLs from the flags. Empty if none were given.
    bool has_moved = false;  // True if `urls` must replace this member's URLs in the member list.
    // After this long without a leader, the member logs a first warning. If it could reach a quorum all that time, it
    // also assumes that its address in the member list is wrong.
    absl::Duration patience = absl::Seconds(5);
    absl::Duration request_timeout = absl::Seconds(7);
    absl::Duration poll = absl::Milliseconds(50);
    absl::Duration retry = absl::Seconds(1);  // The pause after a refused change.
  };
  // The pointers must outlive the keeper. It calls `settled` once, when the member list is known to hold a working
  // address for this member. `settled` is never called if `options.urls` is empty.
  static std::unique_ptr<AddressKeeper> Start(const Options& options, const Clock* clock, const raft::Node* node,
                                              const storage::StateStore* store, PeerNetwork* peers,
                                              MemberChanger* changer, std::function<void()> settled);
  virtual ~AddressKeeper() = default;

  // Blocks until the job has ended, but does not wait for a change in flight. Idempotent.
  virtual void Stop() = 0;
};

}  // namespace keel::server
