#pragma once

// Decides what a running member does once it has found damage in its own data. Pure.

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "raft/core.h"
#include "raft/quorum.h"

namespace keel::server {

enum class RepairStep : uint8_t {
  kWait,      // Stay in the quorum for now, but report not ready.
  kHandOver,  // Transfer leadership to another member.
  kRestart,   // Restart, which has a peer replace the damaged part.
  kTakeTurn,  // Restart as soon as no other voter is about to (server/cluster/healing/turns.h).
  kHalt,      // Stop serving, because the only voter has no peer to repair it.
};

// What a member that leaves would need to come back.
struct RepairNeeds {
  bool lacks_donor = false;          // Its state is gone or damaged, and no peer has a sound one.
  bool needs_quorum = false;         // Its log is gone, or a new voter is about to make a quorum without it possible.
  bool holds_newcomer_back = false;  // The member has lost its state, so it can send a new member no snapshot.
};

// `has_failed` says that the damage has already stopped the member's log or apply. `has_followed` says that the member
// has had another leader since it found the damage.
inline RepairStep NextRepairStep(const raft::CoreStatus& status, bool has_failed,
                                 absl::FunctionRef<bool(raft::MemberId)> is_connected, bool has_followed,
                                 RepairNeeds needs = {}) {
  const raft::Membership& members = status.membership;
  if (raft::HoldsForQuorum(members, [&](raft::MemberId id) { return id == status.id; })) return RepairStep::kHalt;
  if (has_failed) return RepairStep::kRestart;
  if (status.abstains || !members.IsVoter(status.id))
    return needs.lacks_donor ? RepairStep::kWait : RepairStep::kRestart;
  // The member leaves only when the other connected voters form a quorum, or when no quorum is possible without it, as
  // in a cluster of two.
  const bool can_be_spared = raft::HoldsForQuorum(members, [&](raft::MemberId id) { return id != status.id; });
  const bool is_spared =
      raft::HoldsForQuorum(members, [&](raft::MemberId id) { return id != status.id && is_connected(id); });
  const bool may_leave = !needs.lacks_donor && (is_spared || (!can_be_spared && !needs.needs_quorum));
  // Two damaged members that must both stay would otherwise pass the leadership back and forth.
  if (status.role == raft::Role::kLeader)
    return may_leave || !has_followed || needs.holds_newcomer_back ? RepairStep::kHandOver : RepairStep::kWait;
  // Waits while there is no leader, because this member's data may be the best copy left.
  if (status.leader == raft::kNobody) return RepairStep::kWait;
  // One member is repaired at a time, so that enough others can vote if the leader fails.
  if (status.leader_repairs_another) return RepairStep::kWait;
  return may_leave ? RepairStep::kTakeTurn : RepairStep::kWait;
}

}  // namespace keel::server
