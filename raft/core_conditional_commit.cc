// Implements conditional commits (README.md). If the leader and one follower form a quorum, that follower may commit
// the entries that it forwarded as soon as both have stored them, which saves a round trip.

#include <algorithm>

#include "raft/core_impl.h"
#include "raft/mutant.h"

namespace keel::raft {

// --- The leader

void Core::Impl::MaybeCommitConditionally(LeaderRole& leader) {
  const ForwardedEntries& entries = leader.conditional_candidate;
  // Continues only if the forwarded entries are the only uncommitted ones. This rules out an uncommitted entry of an
  // earlier term (Raft §5.4.2) and an uncommitted membership change.
  if (entries.first != log_.commit() + 1 || entries.last != log_.last().index) return;
  if (log_.stable() < entries.last && !KEEL_MUTANT(kConditionalCommitBeforeSync)) return;
  if (!leader.tracker.FormsQuorumWith(entries.from) && !KEEL_MUTANT(kConditionalCommitWithoutQuorum)) return;
  // Skips the conditional commit while a ReadIndex round is in flight, because that round could not detect it.
  if (leader.reads.is_under_way()) return;
  leader.conditional = {.follower = entries.from, .index = entries.last};
  leader.conditional_candidate = {};
  conditional_commit_max_ = std::max(conditional_commit_max_, leader.conditional.index);
  Send(leader.conditional.follower, Heartbeat{.quiet = true, .conditional_commit = leader.conditional.index});
}

bool Core::Impl::HasPendingConditionalCommit(const LeaderRole& leader) const {
  return leader.conditional.index > log_.commit() && !KEEL_MUTANT(kReadIgnoresConditionalCommit);
}

// Records that the follower had not yet committed its forwarded entries when it answered this ReadIndex round. No
// client can have seen those entries, so the round's reads need not wait for them.
void Core::Impl::NoteConditionUnmet(LeaderRole& leader, MemberId from, uint64_t round) {
  if (from != leader.conditional.follower || round != leader.reads.round()) return;
  leader.conditional.unmet_in_round = round;
  ConfirmReads(leader);
}

// --- The follower

void Core::Impl::CommitIfConditionMet() {
  const auto* follower = std::get_if<FollowerRole>(&role_);
  if (follower == nullptr || is_installing()) return;
  const Index index = follower->conditional_commit;
  if (index <= log_.commit() || (index > log_.stable() && !KEEL_MUTANT(kConditionMetBeforeSync))) return;
  // After a membership change, this follower and the leader might no longer form a quorum.
  if (memberships_.index() > index) return;
  // Commits if the entry is of the current term, because the log then matches the leader's up to it (Raft §5.3).
  if (log_.Has({term_, index})) log_.CommitTo(index);
}

}  // namespace keel::raft
