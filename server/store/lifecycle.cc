#include "server/store/lifecycle.h"

#include <utility>

#include "raft/mutant.h"

namespace keel::server {

void StartParts(const ReplicatedParts& parts, LeaseForwarder* peers, StartGate* gate) {
  parts.proposer->Attach(parts.node);
  parts.leases->Attach(parts.node, parts.proposer, peers);
  parts.leases->Start();
  parts.watch->Start();
  if (KEEL_MUTANT(kServeBeforeReplay)) gate->Open();
  // Requests the read index that opens the gate now, because /readyz must not wait for a first client request.
  gate->Await(parts.node, absl::InfiniteFuture(), [](const absl::Status&) {});
}

raft::MemberId ChooseSuccessor(const raft::NodeStatus& status, absl::FunctionRef<bool(raft::MemberId)> is_connected) {
  if (status.core.role != raft::Role::kLeader) return raft::kNobody;
  const raft::FollowerStatus* best = nullptr;
  for (const raft::FollowerStatus& follower : status.followers) {
    if (!follower.recently_active || !status.core.membership.IsVoter(follower.id)) continue;
    if (follower.abstains || !is_connected(follower.id)) continue;
    const auto fitness = [](const raft::FollowerStatus& f) {
      return std::pair(f.room == raft::Room::kEnough, f.match);
    };
    if (best == nullptr || fitness(follower) > fitness(*best)) best = &follower;
  }
  return best == nullptr ? raft::kNobody : best->id;
}

void StopParts(const ReplicatedParts& parts) {
  if (parts.watch != nullptr) parts.watch->Stop();
  if (parts.leases != nullptr) parts.leases->Stop();
  if (parts.proposer != nullptr) parts.proposer->Stop();
  if (parts.node != nullptr) parts.node->Stop();
}

}  // namespace keel::server
