#pragma once

// From the start of a member until a leader has reached it and the list of members has its address: publishes an
// address that has changed, through the log like any change of a member, and says in the log why there is no leader
// yet.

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
    PeerUrls urls;           // By the flags; empty: they do not say.
    bool has_moved = false;  // See HasMoved().
    // How long the members that this one reaches may be without a leader until it doubts its address; also until the
    // first word in the log about it.
    absl::Duration patience = absl::Seconds(5);
    absl::Duration request_timeout = absl::Seconds(7);
    absl::Duration poll = absl::Milliseconds(50);
    absl::Duration retry = absl::Seconds(1);  // After a refusal.
  };
  // All borrowed, all outlive it. `settled`: flags and list are; on its thread, once.
  static std::unique_ptr<AddressKeeper> Start(const Options& options, const Clock* clock, const raft::Node* node,
                                              const storage::StateStore* store, PeerNetwork* peers,
                                              MemberChanger* changer, std::function<void()> settled);
  virtual ~AddressKeeper() = default;

  // Ends the thread; idempotent, blocks. A change in flight is not waited for.
  virtual void Stop() = 0;
};

}  // namespace keel::server
