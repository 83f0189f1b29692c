// Simulates membership changes, damaged disks, and an operator who replaces lost members.

#include <algorithm>
#include <utility>

#include "raft/quorum.h"
#include "server/cluster/membership/member_rules.h"
#include "server/cluster/membership/stored_membership.h"
#include "tests/proof/sim/full/cluster.h"

namespace keel::sim {

std::set<uint64_t> FullCluster::ListedPeers(int node) {
  std::set<uint64_t> peers;
  for (int peer = 1; peer <= nodes(); ++peer) {
    const bool is_initial = node <= options_.sim.members;
    if (is_initial && peer <= options_.sim.members) peers.insert(peer);
    // Once the faults end, initial members also get the current members as peers, as if an operator had updated their
    // flags.
    if ((!is_initial || !faults_) && IsMember(peer)) peers.insert(peer);
  }
  return peers;
}

bool FullCluster::IsMember(int node) const { return oracle_.membership().Contains(static_cast<uint64_t>(node)); }

server::MemberView FullCluster::ViewOf(Replica& leader) {
  const raft::NodeStatus status = leader.raft().status();
  server::MemberView view{.members = leader.store().members(),
                          .self = leader.id().value(),
                          .last_index = status.core.last.index.value(),
                          .membership_index = leader.store().membership().index};
  for (const raft::FollowerStatus& follower : status.followers) {
    const int node = static_cast<int>(follower.id.value());
    view.match[follower.id.value()] = follower.match.value();
    if (replica(node).is_up() && replica(node).founding_id() == leader.founding_id() &&
        network_.IsUp(leader.node(), node)) {
      view.connected[follower.id.value()] = absl::Minutes(1);
    }
  }
  return view;
}

// Mimics server::MemberChanger: makes one change at a time, and validates it by the server's rules. Does nothing until
// the leader has applied its latest membership.
void FullCluster::ChangeMembers(FaultKind kind, int target) {
  if (Leader() == 0 || !change_in_progress_.expired()) return;
  Replica& leader = replica(Leader());
  if (leader.is_paused() || server::FromStored(leader.store().membership()) != leader.raft().core_status().membership) {
    return;
  }
  const server::MemberView view = ViewOf(leader);
  const server::MemberRules rules;
  const raft::MemberId subject = replica(target).id();
  const storage::MemberRecord* const record = view.Find(subject.value());
  raft::MembershipChange change;
  command::MembershipContext context;
  if (kind == FaultKind::kRemove) {
    if (!server::CheckRemove(rules, view, subject.value()).ok()) return;
    change.remove = {subject};
  } else if (kind == FaultKind::kPromote) {
    const bool is_due = record != nullptr && record->awaits_vote && server::IsReadyToVote(view, subject.value());
    if (!is_due && !server::CheckPromote(rules, view, subject.value()).ok()) return;
    change.add_voters = {subject};
  } else {
    const bool replaces = kind == FaultKind::kReplace;
    if (next_spare_ > nodes() || (replaces && record == nullptr)) return;
    const std::vector<std::string> urls = PeerUrlsOf(next_spare_);
    const bool is_learner = replaces ? record->learner : kind == FaultKind::kAddLearner;
    const absl::Status allowed = replaces ? server::CheckReplace(rules, view, subject.value(), urls)
                                          : server::CheckAdd(rules, view, urls, is_learner);
    if (!allowed.ok()) return;
    const raft::MemberId newcomer = replica(next_spare_++).id();
    (replaces && record->votes() ? change.add_voters : change.add_learners).push_back(newcomer);
    if (replaces) change.remove = {subject};
    etcdserverpb::Member& added = *context.add_members();
    added.set_id(newcomer.value());
    added.add_peerurls(urls[0]);
    added.set_islearner(is_learner);
    lost_member_replaced_.Reached(replaces && replica(target).is_retired());
  }
  world_.Trace(leader.node(), " is asked to ", FaultName(kind), " ", target);
  const auto token = std::make_shared<int>();
  change_in_progress_ = token;
  leader.raft().ProposeMembership(std::move(change), raft::Payload(context.SerializeAsString()),
                                  leader.clock().Now() + leader.request_timeout(),
                                  [&ledger = ledger_, token](const absl::Status& status) {
                                    if (status.ok()) ++ledger.totals["changes of membership"];
                                  });
}

void FullCluster::Operate() {
  world_.At(random_.Between(100 * kMillisecond, kSecond), [this] { Operate(); });
  for (int node = 1; node <= nodes(); ++node) {
    if (!IsMember(node)) continue;
    if (node > options_.sim.members && deployed_.insert(node).second) RestartAfter(node, 0);
    if (!shared_.open) continue;
    if (replica(node).is_retired()) {
      ChangeMembers(FaultKind::kReplace, node);
    } else if (oracle_.membership().IsLearner(replica(node).id().value()) && random_.Chance(0.3)) {
      ChangeMembers(FaultKind::kPromote, node);
    }
  }
}

// Returns whether the undamaged members, excluding node `without`, form a quorum. This must hold in the committed
// configuration and in each undamaged member's configuration, which can differ during a membership change.
bool FullCluster::HasSoundMajority(int without) {
  const auto is_sound = [&](raft::MemberId id) {
    const int node = static_cast<int>(id.value());
    return node != without && replica(node).is_sound();
  };
  for (const auto& member : replicas_) {
    if (!member->is_up() || !member->is_sound() || !IsMember(member->node())) continue;
    const raft::Membership& known = member->raft().core_status().membership;
    if (!known.voters.empty() && !raft::HoldsForQuorum(known, is_sound)) return false;
  }
  return raft::HoldsForQuorum(server::FromStored(oracle_.membership()), is_sound);
}

// Damages the node's disk. Unless `damages_majority` is set, it leaves a majority undamaged, so recovery is required.
void FullCluster::DamageDisk(FaultKind kind, int node, SimTime down) {
  if (!options_.sim.damages_majority && !HasSoundMajority(node)) return;
  if (!replica(node).Damage(kind)) return;
  has_damage_ = true;
  ++ledger_.totals["disks damaged"];
  RestartAfter(node, down / 4);
}

bool FullCluster::MustRecover() {
  if (!has_damage_) return true;
  for (const auto& member : replicas_) {
    const bool is_foreign = member->founding_id() != 0 && member->founding_id() != foundings_.first();
    if (is_foreign || member->is_forgetful()) member->Retire("the operator stops it");
  }
  const bool must = HasSoundMajority(0);
  ++ledger_.totals[must ? "runs that must recover from damage" : "runs without a sound majority"];
  return must;
}

std::vector<Replica*> FullCluster::Survivors() {
  std::vector<Replica*> survivors;
  for (const auto& member : replicas_) {
    if (IsMember(member->node()) && !member->is_retired()) survivors.push_back(member.get());
  }
  return survivors;
}

}  // namespace keel::sim
