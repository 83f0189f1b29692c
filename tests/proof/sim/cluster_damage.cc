// Simulates disks that lose or corrupt data. Any member can be hit at any time, and stays connected to the others.

#include <algorithm>

#include "storage/log/vote_file.h"
#include "tests/proof/sim/cluster.h"
#include "tests/proof/sim/log_damage.h"

namespace keel::sim {

void Cluster::DamageDisk(const FaultEvent& event, Member& victim) {
  const int node = victim.node();
  if (!may_run_.contains(node) || victim.is_lost() || !MayDamage(node)) return;
  const FaultKind kind = event.kind;
  const std::optional<Member::Directory>& older = older_directories_[node];
  const bool restores = kind == FaultKind::kRollback || kind == FaultKind::kOlderLog || kind == FaultKind::kOlderState;
  if (restores && !older) return;
  const bool stops = restores || kind == FaultKind::kWipe || kind == FaultKind::kLostState || random_.Chance(0.6);
  const bool keeps_cache = victim.is_up() && random_.Chance(0.5);
  if (stops) keeps_cache ? victim.Kill() : victim.PowerCut(static_cast<SimDisk::Loss>(event.param % 4));
  checker_.damage().OnDamaged(victim.id());
  if (kind == FaultKind::kRollback) {
    victim.Restore(*older);
    checker_.damage().OnRolledBack(victim.id());
  } else if (kind == FaultKind::kOlderLog) {
    victim.disk().Load(*older->log, kLogFiles);
    // Restart the member now if its vote file is current, which lets it detect the older log. Otherwise count the fault
    // as a rollback of the whole directory.
    const std::string* const vote = victim.disk().Content(kVotePath);
    if (keeps_cache && vote != nullptr && storage::DecodeVoteRecord(*vote)) victim.Start();
    if (!victim.is_up()) checker_.damage().OnRolledBack(victim.id());
  } else if (kind == FaultKind::kOlderState) {
    victim.RestoreState(*older);
  } else if (kind == FaultKind::kLostState) {
    victim.machine().Wipe();
  } else if (kind == FaultKind::kWipe) {
    victim.Wipe();
  } else {
    world_.Trace(node, ": ", DamageLogFiles(kind, &victim.disk(), &random_));
  }
  if (stops) RestartAfter(node, std::min(event.duration, options_.down_max) / 4);
}

// Returns whether `node` may be damaged. A majority must stay undamaged unless `damages_majority` is set.
bool Cluster::MayDamage(int node) {
  const std::vector<raft::MemberId>& voters = checker_.committed_membership().voters;
  const auto unsound = std::ranges::count_if(voters, [&](raft::MemberId id) {
    const int voter = static_cast<int>(id.value());
    return voter == node || !IsSound(voter);
  });
  return options_.damages_majority || 2 * static_cast<size_t>(unsound) < voters.size();
}

bool Cluster::CanBeRepaired(int node) {
  return !member(node).is_lost() && !checker_.damage().IsForgetful(member(node).id());
}

bool Cluster::IsSound(int node) {
  return CanBeRepaired(node) && !member(node).durable_hard_state().abstains &&
         !checker_.damage().HasUnreadDamage(member(node).id());
}

void Cluster::ScrubDamaged() {
  for (const int node : may_run_) {
    if (!checker_.damage().HasUnreadDamage(member(node).id())) continue;
    member(node).Kill();
    member(node).EndFaults();
    member(node).Start();
  }
}

}  // namespace keel::sim
