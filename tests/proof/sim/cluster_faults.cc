// What each kind of fault does to a group.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/proof/sim/cluster.h"

namespace keel::sim {

using raft::MemberId;

void Cluster::Apply(const FaultEvent& event) {
  int target = event.target == kLeader ? Leader() : event.target;
  if (target < 1 || target > nodes()) target = 1 + static_cast<int>(event.param % static_cast<uint64_t>(nodes()));
  Member& victim = member(target);
  world_.Trace("fault ", event.ToString(), event.target == kLeader ? absl::StrCat(" (", target, ")") : std::string());
  world_.Note(static_cast<uint64_t>(event.kind) << 8 | static_cast<uint64_t>(target));
  ++ledger_.faults[FaultName(event.kind)];
  const SimTime down = std::min(event.duration, options_.down_max);
  const auto loss = static_cast<SimDisk::Loss>(event.param % 4);
  switch (event.kind) {
    case FaultKind::kKill:
      victim.Kill();
      return RestartAfter(target, down);
    case FaultKind::kPowerCut:
      victim.PowerCut(loss);
      return RestartAfter(target, down);
    case FaultKind::kPowerCutAll:
      for (int node = 1; node <= nodes(); ++node) {
        const bool was_up = member(node).is_up();
        member(node).PowerCut(loss);
        if (was_up) RestartAfter(node, down * (1 + node % 3) / 3);
      }
      return;
    case FaultKind::kPause:
      return victim.PauseUntil(world_.now() + event.duration);
    case FaultKind::kDiskStall:
      return victim.StallDiskUntil(world_.now() + event.duration);
    case FaultKind::kDiskError:
      return victim.disk().FailNext(static_cast<SimDisk::Fault>(event.param % 5));
    case FaultKind::kDiskFull:
      victim.disk().SetFull(true);
      world_.At(event.duration, [&victim] { victim.disk().SetFull(false); });
      return;
    case FaultKind::kDiskLow:
      victim.SetRoom(event.param % 2 == 0 ? raft::Room::kLow : raft::Room::kNone);
      world_.At(event.duration, [this, &victim] {
        if (faults_) victim.SetRoom(raft::Room::kEnough);
      });
      return;
    case FaultKind::kIsolate:
    case FaultKind::kHalves:
    case FaultKind::kBridge:
    case FaultKind::kRing:
    case FaultKind::kOneWay:
    case FaultKind::kMuted:
    case FaultKind::kDeafened:
    case FaultKind::kSwizzle:
    case FaultKind::kFlap:
      return cuts_.Apply(event, target);
    case FaultKind::kClog:
      return network_.Clog(target, 1 + event.other % nodes(), world_.now() + event.duration);
    case FaultKind::kCampaign:
      if (victim.is_up() && !victim.is_paused()) victim.Input([](raft::Core& core) { core.Campaign(); });
      return;
    case FaultKind::kTruncate:
      // An operator's copy of the directory, to come back to later.
      if (victim.is_up() && victim.is_idle()) older_directories_[target] = victim.Save();
      if (victim.is_up() && !victim.is_paused()) (void)victim.machine().Flush();
      return;
    case FaultKind::kPeerDied:
      if (victim.is_up() && !victim.is_paused()) {
        victim.Input([peer = MemberId(static_cast<uint64_t>(1 + event.other % nodes()))](raft::Core& core) {
          core.OnPeerDied(peer);
        });
      }
      return;
    case FaultKind::kTransfer:
      return Transfer(1 + event.other % nodes());
    case FaultKind::kRollback:
    case FaultKind::kWipe:
    case FaultKind::kTailRot:
    case FaultKind::kBitRot:
    case FaultKind::kZeroes:
    case FaultKind::kLostFile:
    case FaultKind::kLostLog:
    case FaultKind::kLostState:
    case FaultKind::kOlderLog:
    case FaultKind::kOlderState:
      return DamageDisk(event, victim);
    case FaultKind::kAddLearner:
    case FaultKind::kPromote:
    case FaultKind::kAddVoter:
    case FaultKind::kRemove:
    case FaultKind::kReplace:
    case FaultKind::kAddObserver:
    case FaultKind::kPromoteObserver:
      return ChangeMembership(event, target);
    case FaultKind::kReplicateFrom: {
      Member& other = member(1 + event.other % nodes());
      victim.PreferFeeder(other.id());
      if (event.param % 2 == 1) other.PreferFeeder(victim.id());
      return;
    }
  }
}

void Cluster::RestartAfter(int node, SimTime delay) {
  world_.At(delay, [this, node] {
    if (may_run_.count(node) != 0) member(node).Start();
  });
}

void Cluster::Transfer(int to) {
  const int leader = Leader();
  if (leader == 0 || member(leader).is_paused()) return;
  member(leader).raft().TransferLeadership(
      MemberId(static_cast<uint64_t>(to)), absl::InfiniteFuture(),
      [this](const absl::Status& status) { transfers_begun_.Reached(status.ok()); });
}

void Cluster::ChangeMembership(const FaultEvent& event, int target) {
  const int leader = Leader();
  if (leader == 0 || member(leader).is_paused()) return;
  const raft::Membership membership = member(leader).status().membership;
  const bool has_spare = next_spare_ <= options_.members + options_.spares;
  const MemberId victim(static_cast<uint64_t>(target));
  const MemberId spare(static_cast<uint64_t>(next_spare_));
  raft::MembershipChange change;
  bool takes_spare = false;
  switch (event.kind) {
    case FaultKind::kAddLearner:
      change.add_learners.push_back(spare);
      takes_spare = true;
      break;
    case FaultKind::kAddVoter:
      change.add_voters.push_back(spare);
      takes_spare = true;
      break;
    case FaultKind::kPromote:
      if (membership.learners.empty()) return;
      change.add_voters.push_back(membership.learners[event.param % membership.learners.size()]);
      if (!MayGetVote(leader, change.add_voters.front())) return;
      break;
    case FaultKind::kAddObserver:
      change.add_observers.push_back(spare);
      takes_spare = true;
      break;
    case FaultKind::kPromoteObserver:
      if (membership.observers.empty()) return;
      change.add_learners.push_back(membership.observers[event.param % membership.observers.size()]);
      break;
    case FaultKind::kRemove:
      change.remove.push_back(victim);
      break;
    default:
      change.remove.push_back(victim);
      change.add_voters.push_back(spare);
      takes_spare = true;
  }
  if (takes_spare && !has_spare) return;
  absl::Status status;  // Set before the call returns: the producer takes the turn.
  member(leader).raft().ProposeMembership(change, raft::Payload(event.ToString()), absl::InfiniteFuture(),
                                          [&status](absl::Status result) { status = std::move(result); });
  world_.Trace("membership change at ", leader, ": ", status.ToString());
  if (!status.ok()) return;
  changes_begun_.Reached();
  once_observers_.insert(change.add_observers.begin(), change.add_observers.end());
  if (takes_spare) {
    // Ids are not used twice; whoever runs the group starts the process that goes with it.
    may_run_.insert(next_spare_);
    RestartAfter(next_spare_, event.duration / 4);
    ++next_spare_;
  }
  world_.At(event.duration + 10 * kSecond, [this] { RetireRemoved(); });
}

bool Cluster::MayGetVote(int leader, MemberId learner) {
  if (!once_observers_.contains(learner)) return true;
  const raft::Index changed_at = member(leader).status().membership_index;
  return std::ranges::any_of(member(leader).core().followers(), [&](const raft::FollowerStatus& follower) {
    return follower.id == learner && follower.match >= changed_at;
  });
}

void Cluster::RetireRemoved() {
  const std::set<int> involved = Involved();
  for (auto it = may_run_.begin(); it != may_run_.end();) {
    if (involved.count(*it) != 0) {
      ++it;
      continue;
    }
    world_.Trace(*it, " is retired");
    member(*it).Kill();
    it = may_run_.erase(it);
  }
}

}  // namespace keel::sim
