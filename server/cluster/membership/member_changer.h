#pragma once

// Changes of who is a member: asked for by a client of any member, decided and proposed by the leader, one at a time.
//
// A new voter first gets the log without a vote, and its vote by itself when it has caught up: no quorum ever waits for
// a member that was never started (Thesis §4.2.1). To the outside it is a voter from the beginning. An observer that is
// promoted goes the same way.

#include <functional>
#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "base/errors.h"
#include "proto/peer.pb.h"
#include "raft/node.h"
#include "server/cluster/membership/member_plan.h"
#include "server/cluster/membership/member_rules.h"
#include "server/cluster/peer/peer_network.h"
#include "server/cluster/proposer.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Thread-safe.
class MemberChanger : public MemberChangeTarget {
 public:
  struct Options {
    uint64_t cluster_id = 0;
    uint64_t member_id = 0;
    MemberRules rules;
    std::string token;  // Mixed into the ids of new members, with the time.
    // How long the leader's part of a change may take, when its caller would wait for ever.
    absl::Duration request_timeout = absl::Seconds(7);
    // How long a member whose change the leader has carried out waits for it to be applied here too.
    absl::Duration catch_up_max = absl::Seconds(1);
    absl::Duration poll = absl::Milliseconds(20);
    size_t waiting_max = 64;  // Changes; beyond it errors::kTooManyRequests.
    // Told how each promotion ended that this member was asked for as the leader. Must not block.
    std::function<void(const absl::Status&)> promoted = {};
    // Whether every member's version knows observers. May block.
    std::function<absl::Status()> allows_observers = [] { return absl::OkStatus(); };
    // Checks, at the leader, whether this user may change the members now.
    std::function<absl::Status(const auth::Identity&)> authorize = [](const auto&) {
      return errors::kPermissionDenied();
    };
    // Words the leader's answers. A peer passes them on to its client as they are.
    ErrorWording word_error = KeepWords;
    bool gives_votes = true;  // False if the Autopilot decides when a new member votes.
    // May refuse a change that a client has asked for.
    std::function<absl::Status(const MemberPlan&)> check_plan = [](const auto&) { return absl::OkStatus(); };
  };
  // How long the caller waits; the fields are as in Caller.
  struct Call {
    absl::Time client_deadline = absl::InfiniteFuture();
    absl::Time deadline = absl::InfiniteFuture();
    std::function<bool()> is_cancelled = [] { return false; };
  };
  using ChangeDone = absl::AnyInvocable<void(absl::StatusOr<peer::ChangeResponse>)>;

  // Borrowed, all outlive it.
  static std::unique_ptr<MemberChanger> Start(const Options& options, const Clock* clock, raft::Node* node,
                                              storage::StateStore* store, Proposer* proposer, PeerNetwork* peers);

  // For a client of this member; carried out here when it leads, else by the leader. While there is none it waits for
  // as long as its caller does, unless this member's own connections forbid the change. Errors as in docs/protocol.md,
  // "Cluster", and
  //   kUnavailable        errors::kStopped, and of a promotion, at call.deadline, errors::kNoLeader;
  //                       nothing was done
  //   kUnavailable        errors::kTimedOut or errors::kLeaderFailed; outcome unknown
  //   kDeadlineExceeded   "context deadline exceeded", kCancelled: the caller's; outcome unknown
  //   kResourceExhausted  errors::kTooManyRequests; nothing was done
  virtual void Change(peer::ChangeRequest request, const Call& call, ChangeDone done) = 0;

  // On the leader, calls `planner` once no other change runs and the state is current, and carries its plan out.
  using Planner = std::function<absl::StatusOr<MemberPlan>()>;
  virtual void ChangeAsPlanned(Planner planner, absl::Time deadline, ChangeDone done) = 0;
  virtual MemberView View() const = 0;

  // Ends what waits with errors::kStopped. Idempotent, blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
