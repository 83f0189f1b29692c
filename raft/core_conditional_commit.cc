// A follower that forms a quorum with the leader commits its own proposal without waiting for the leader to count the
// copies (README.md, "Conditional commits").

#include <algorithm>

#include "raft/core_impl.h"
#include "raft/mutant.h"

namespace keel::raft {

// --- The leader

void Core::Impl::MaybeCommitConditionally(LeaderRole& leader) {
  const ForwardedEntries& entries = leader.conditional_candidate;
  // The only uncommitted entries are then commands of this term (Raft §5.4.2), under a committed membership.
  if (entries.first != log_.commit() + 1 || entries.last != log_.last().index) return;
  if (log_.stable() < entries.last && !KEEL_MUTANT(kConditionalCommitBeforeSync)) return;
  if (!leader.tracker.FormsQuorumWith(entries.from) && !KEEL_MUTANT(kConditionalCommitWithoutQuorum)) return;
  // The heartbeats of a round under way have not asked about these entries.
  if (leader.reads.is_under_way()) return;
  leader.conditional = {.follower = entries.from, .index = entries.last};
  leader.conditional_candidate = {};
  conditional_commit_max_ = std::max(conditional_commit_max_, leader.conditional.index);
  Send(leader.conditional.follower, Heartbeat{.quiet = true, .conditional_commit = leader.conditional.index});
}

bool Core::Impl::HasPendingConditionalCommit(const LeaderRole& leader) const {
  return leader.conditional.index > log_.commit() && !KEEL_MUTANT(kReadIgnoresConditionalCommit);
}

// The follower had not committed the entries when the round's heartbeat arrived, so no client had seen those entries
// before the round's reads began.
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
  if (memberships_.index() > index) return;  // The two members may be no quorum of that membership.
  // An entry of the current term is the leader's, and so are all entries before it (Log Matching, Raft §5.3).
  if (log_.Has({term_, index})) log_.CommitTo(index);
}

}  // namespace keel::raft
