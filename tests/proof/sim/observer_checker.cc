#include "tests/proof/sim/observer_checker.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace keel::sim {

ObserverChecker::ObserverChecker(const World* world, Ledger* ledger, int nodes)
    : world_(*world),
      last_feeders_(static_cast<size_t>(nodes) + 1),
      no_elections_(ledger, "observer-takes-no-part-in-elections"),
      no_progress_(ledger, "leader-keeps-no-progress-of-observers"),
      settle_(ledger, "feeders-settle"),
      no_loop_(ledger, "feeders-form-no-loop"),
      fed_by_observer_(ledger, "observer-fed-by-observer"),
      fed_by_leader_(ledger, "observer-fed-by-leader"),
      installed_(ledger, "observer-installed-snapshot"),
      left_feeder_(ledger, "observer-left-feeder"),
      loop_noticed_(ledger, "feeder-loop-noticed"),
      became_voter_(ledger, "observer-became-voter") {}

ObserverChecker::Feeders ObserverChecker::FeedersOf(const std::vector<const Member*>& observers) {
  Feeders feeders;
  for (const Member* observer : observers) {
    feeders[observer->id()] = observer->is_up() ? observer->status().feeder : raft::kNobody;
  }
  return feeders;
}

void ObserverChecker::OnSend(const raft::Message& message) {
  const auto* feed = std::get_if<raft::Feed>(&message.body);
  if (feed == nullptr || feed->entries.empty()) return;
  fed_by_observer_.Reached(!feed->path.empty());
  fed_by_leader_.Reached(feed->leader == message.from);
}

void ObserverChecker::OnEvent(const Member& member, std::span<const raft::FollowerStatus> followers) {
  const raft::CoreStatus& status = member.status();
  if (status.membership.IsObserver(member.id())) {
    // Damage can take a promotion back. The member must then keep the vote that it has given as a voter.
    const raft::HardState stored = member.durable_hard_state();
    const bool has_voted = stored.vote != raft::kNobody && stored.term > last_term_as_replica_[member.id()];
    no_elections_.Require(status.role == raft::Role::kFollower && !has_voted, [&] {
      return absl::StrCat("observer ", member.node(), " stands for election or has voted");
    });
  } else if (status.membership.IsReplica(member.id())) {
    last_term_as_replica_[member.id()] = status.term;
  }
  if (status.role == raft::Role::kLeader && !status.membership.observers.empty()) {
    for (const raft::FollowerStatus& follower : followers) {
      no_progress_.Require(!status.membership.IsObserver(follower.id), [&] {
        return absl::StrCat("leader ", member.node(), " replicates to observer ", follower.id.value());
      });
    }
  }
  std::optional<raft::MemberId>& last_feeder = last_feeders_.at(member.id().value());
  if (status.observes) {
    const raft::MemberId before = std::exchange(last_feeder, status.feeder).value_or(raft::kNobody);
    if (before != status.feeder) feeders_changed_at_ = world_.now();
    left_feeder_.Reached(before != raft::kNobody && before != status.feeder);
    loop_noticed_.Reached(status.feed_loop != raft::kNobody);
  } else if (last_feeder.has_value() && status.membership.IsVoter(member.id())) {
    became_voter_.Reached();
    last_feeder.reset();
  }
}

void ObserverChecker::CheckSettled(bool settled, const Feeders& feeders, const std::function<std::string()>& describe) {
  settle_.Require(settled, [&] { return absl::StrCat("observers keep changing their feeders", describe()); });
  for (const auto& [observer, feeder] : feeders) {
    raft::MemberId source = feeder;
    for (size_t hops = 0; hops < feeders.size() && feeders.contains(source); ++hops) source = feeders.at(source);
    no_loop_.Require(source != raft::kNobody && !feeders.contains(source), [&, id = observer] {
      return absl::StrCat("no chain of feeders leads from a voter to observer ", id.value(), describe());
    });
  }
}

}  // namespace keel::sim
