#pragma once

// Checks the invariants of observers and of their feeders, the members that they replicate from. checker.h checks an
// observer's log like that of any member.

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "raft/message.h"
#include "tests/proof/sim/ledger.h"
#include "tests/proof/sim/member.h"

namespace keel::sim {

class ObserverChecker {
 public:
  // The names of this checker's invariants and coverage counters. Simulations without observers never reach them.
  static constexpr const char* kNames[] = {"observer-takes-no-part-in-elections",
                                           "leader-keeps-no-progress-of-observers",
                                           "feeders-settle",
                                           "feeders-form-no-loop",
                                           "observer-fed-by-observer",
                                           "observer-fed-by-leader",
                                           "observer-installed-snapshot",
                                           "observer-left-feeder",
                                           "feeder-loop-noticed",
                                           "observer-became-voter"};
  // Maps each observer to the member that it replicates from.
  using Feeders = std::map<raft::MemberId, raft::MemberId>;
  static Feeders FeedersOf(const std::vector<const Member*>& observers);

  ObserverChecker(const World* world, Ledger* ledger, int nodes);

  void OnSend(const raft::Message& message);
  void OnInstalled(const Member& member) { installed_.Reached(member.status().observes); }
  void OnEvent(const Member& member, std::span<const raft::FollowerStatus> followers);
  // Returns when an observer last changed the member that it replicates from.
  SimTime feeders_changed_at() const { return feeders_changed_at_; }
  // Checks, after the faults, that `settled` is true (no observer has switched its source lately) and that every chain
  // in `feeders` leads to a voter.
  void CheckSettled(bool settled, const Feeders& feeders, const std::function<std::string()>& describe);

 private:
  const World& world_;
  // For each observer, the member that it last replicated from. Other nodes have nullopt.
  std::vector<std::optional<raft::MemberId>> last_feeders_;
  SimTime feeders_changed_at_ = 0;
  std::map<raft::MemberId, raft::Term> last_term_as_replica_;  // A replica is a voter or a learner.
  Invariant no_elections_;
  Invariant no_progress_;
  Invariant settle_;
  Invariant no_loop_;
  Mark fed_by_observer_;
  Mark fed_by_leader_;
  Mark installed_;
  Mark left_feeder_;
  Mark loop_noticed_;
  Mark became_voter_;
};

}  // namespace keel::sim
