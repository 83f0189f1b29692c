#pragma once

// The rules of observers and their feeding. Those of the log hold for observers as for every member (checker.h).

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
  // Of its rules and marks, for profiles in which they are idle.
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
  // By observer.
  using Feeders = std::map<raft::MemberId, raft::MemberId>;
  static Feeders FeedersOf(const std::vector<const Member*>& observers);

  ObserverChecker(const World* world, Ledger* ledger, int nodes);

  void OnSend(const raft::Message& message);
  void OnInstalled(const Member& member) { installed_.Reached(member.status().observes); }
  void OnEvent(const Member& member, std::span<const raft::FollowerStatus> followers);
  // When an observer last chose or left a feeder.
  SimTime feeders_changed_at() const { return feeders_changed_at_; }
  // After the recovery. `settled`: `feeders` have not changed for a while.
  void CheckSettled(bool settled, const Feeders& feeders, const std::function<std::string()>& describe);

 private:
  const World& world_;
  std::vector<std::optional<raft::MemberId>> last_feeders_;  // By node; from observing until it votes.
  SimTime feeders_changed_at_ = 0;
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
