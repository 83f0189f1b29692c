// Handing leadership over (Thesis §3.10): no new proposals; the target is brought up to date; it stands for election at
// once, which nobody refuses out of loyalty; should it fail within an election timeout, this leader goes on.

#include <algorithm>
#include <utility>

#include "raft/core_impl.h"
#include "raft/mutant.h"

namespace keel::raft {

absl::Status Core::Impl::TransferLeadership(MemberId target) {
  LeaderRole* leader = leader_role();
  if (leader == nullptr) return absl::FailedPreconditionError(kNotLeader);
  if (target == options_.id) return absl::OkStatus();
  if (membership().IsObserver(target)) return absl::NotFoundError(kTargetIsObserver);
  if (!std::binary_search(membership().voters.begin(), membership().voters.end(), target)) {
    return absl::NotFoundError("the transfer target is no voting member");
  }
  if (leader->tracker.Find(target)->abstains) return absl::NotFoundError("the transfer target is being repaired");
  if (leader->transfer && leader->transfer->target == target) return absl::OkStatus();
  leader->transfer = Transfer{.target = target, .started_at = ticks_};
  held_.until = HoldUntil();  // What is held waits for this one's end instead.
  leader->flush = true;
  return absl::OkStatus();
}

MemberId Core::Impl::Successor(const LeaderRole& leader, Index least) const {
  MemberId best = kNobody;
  std::pair<bool, Index> most;  // Whether it has room, and how much it has of the log.
  for (const auto& [id, progress] : leader.tracker.followers()) {
    if (!membership().IsVoter(id) || progress.match() < least || !IsRecentlyActive(progress)) continue;
    if (progress.abstains) continue;
    const std::pair<bool, Index> has{progress.said_room == Room::kEnough, progress.match()};
    if (best != kNobody && has <= most) continue;
    best = id;
    most = has;
  }
  return best;
}

// To step down costs the group an election; to hand over, a round trip. Nobody is asked whose disk may be no better:
// where all stall, as machines that share their storage do, the leadership would only go round.
void Core::Impl::HandOverForSlowDisk(LeaderRole& leader) {
  const MemberId successor = Successor(leader, log_.stable() + 1);
  if (successor != kNobody) TransferLeadership(successor).IgnoreError();
}

void Core::Impl::SendTimeoutNow(LeaderRole& leader) {
  if (!leader.transfer || leader.transfer->asked) return;
  const Progress* progress = leader.tracker.Find(leader.transfer->target);
  if (progress == nullptr || progress->match() < log_.last().index) return;
  leader.transfer->asked = true;
  Send(leader.transfer->target, TimeoutNow{});
}

void Core::Impl::TickTransfer(LeaderRole& leader) {
  if (!leader.transfer) return;
  leader.transfer->asked = false;  // It may have been lost.
  if (KEEL_MUTANT(kTransferNeverEnds)) return;
  if (ticks_ - leader.transfer->started_at < election_ticks()) return;
  leader.transfer.reset();
  ReleaseHeld();
}

void Core::Impl::HandleTimeoutNow(MemberId from) {
  // From an earlier request, or when this member could not lead.
  if (from != leader() || leader_role() != nullptr || !MayCampaign() || is_installing() || DiskIsStalled()) return;
  // No pre-vote: the leader itself gives its place up.
  StartElection(Election::Kind::kVote, Reason::kTransfer);
}

// Its sender knew this member as the leader of a term. Should another lead by now, that is in a later one: what is
// passed on never goes round, and nobody keeps a copy.
void Core::Impl::HandleForwardProposal(MemberId from, ForwardProposal proposal) {
  LeaderRole* leading = leader_role();
  if (leading != nullptr ? !leading->transfer : leader() != kNobody) {
    const Index first = log_.last().index + 1;
    // Refused for want of room: lost on the way, as ever with forwarded proposals.
    if (!Propose(std::move(proposal.payloads)).ok() || leading == nullptr || log_.last().index < first) return;
    if (proposal.accepts_conditional_commit) {
      leading->conditional_candidate = {.from = from, .first = first, .last = log_.last().index};
    }
    return;
  }
  if (held_.payloads.empty()) held_.until = HoldUntil();
  for (Payload& payload : proposal.payloads) {
    const size_t bytes = payload.size() + Entry::kOverheadBytes;
    if (held_.bytes + bytes > options_.uncommitted_bytes_max) return;
    held_.bytes += bytes;
    held_.payloads.push_back(std::move(payload));
  }
}

void Core::Impl::ReleaseHeld() {
  if (!held_.payloads.empty()) Propose(std::exchange(held_, {}).payloads).IgnoreError();
}

}  // namespace keel::raft
