#pragma once

// Decides what a running member does once it has found damage in its own data. Pure.

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "raft/core.h"
#include "raft/quorum.h"

namespace keel::server {

enum class RepairStep : uint8_t {
  kWait,      // Stay in the quorum for now, but report not ready.
  kHandOver,  // Transfer leadership to another member.
  kRestart,   // Restart, which has a peer replace the damaged part.
  kHalt,      // Stop, because the only voter has no peer to repair it.
};

// What a member that leaves would need to come back.
struct RepairNeeds {
  bool lacks_donor = false;   // Its state is gone, and no peer has a sound one.
  bool needs_quorum = false;  // Its log is gone, or a new voter is about to make a quorum without it possible.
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
  if (status.role == raft::Role::kLeader) return may_leave || !has_followed ? RepairStep::kHandOver : RepairStep::kWait;
  // Waits while there is no leader, because this member's data may be the best copy left.
  if (status.leader == raft::kNobody) return RepairStep::kWait;
  // One member is repaired at a time, so that enough others can vote if the leader fails.
  if (status.leader_repairs_another) return RepairStep::kWait;
  return may_leave ? RepairStep::kRestart : RepairStep::kWait;
}

// Followers that find damage at the same moment would each see the other connected, and take the quorum with them. So
// the voters take turns by the wall clock. Each may leave in the first half of its second, and the others notice that
// in the second half.
inline bool MayLeaveAt(const raft::CoreStatus& status, absl::Time wall_clock) {
  const std::vector<raft::MemberId>& voters = status.membership.voters;
  if (status.abstains || std::ranges::count(voters, status.id) == 0) return true;
  const auto half_seconds = static_cast<uint64_t>(absl::ToUnixMillis(wall_clock) / 500);
  const auto rank = std::ranges::count_if(voters, [&status](raft::MemberId id) { return id < status.id; });
  return std::cmp_equal(half_seconds % (2 * voters.size()), 2 * rank);
}

}  // namespace keel::server
