// A member whose log may have lost acknowledged entries abstains: it neither votes nor campaigns until a leader has
// resent them (README.md, "Abstaining"). Its term and vote are intact, so it otherwise acts as a normal follower.

#include <algorithm>

#include "raft/core_impl.h"
#include "raft/mutant.h"

namespace keel::raft {

// --- The member that abstains

void Core::Impl::NoteRepairTarget(const Heartbeat& heartbeat) {
  if (!abstention_ || heartbeat.repair_id != abstention_->repair_id) return;
  // The repair target is the entry that this member must store before it votes again. Only the first target of each
  // term counts, because a busy leader would keep moving it out of reach.
  if (abstention_->repaired_at && abstention_->repaired_at->term == term_) return;
  abstention_->repaired_at = EntryId{term_, heartbeat.repair_through};
  EndAbstentionIfRepaired();
}

void Core::Impl::EndAbstentionIfRepaired() {
  if (!abstention_ || is_installing()) return;
  const std::optional<EntryId>& target = abstention_->repaired_at;
  const bool holds_target =
      target && target->index <= log_.stable() && (target->index < log_.base().index || log_.Has(*target));
  // The member may also vote again once it has stored an entry of a later term. That term's leader won without this
  // member's vote, so it has all committed entries. Leaders of older versions send no target and rely on this rule.
  const bool holds_later_term = log_.TermAt(log_.stable()) > abstention_->since;
  if (holds_target || holds_later_term || (target && KEEL_MUTANT(kAbstentionEndsEarly))) abstention_.reset();
}

// --- The leader

void Core::Impl::NoteAbstention(LeaderRole& leader, MemberId from, Progress& progress, uint64_t repair_id) {
  progress.abstains = repair_id != 0;
  if (!progress.abstains) return;
  Send(from, Heartbeat{.quiet = true, .repair_id = repair_id, .repair_through = log_.last().index});
  // Sends an empty append to a follower that seems up to date, to find out which entries it has lost.
  if (progress.state() == Progress::State::kReplicate && progress.match() == log_.last().index) {
    progress.want_empty = true;
    leader.flush = true;
  }
}

bool Core::Impl::RepairsOtherThan(const LeaderRole& leader, MemberId id) const {
  return std::ranges::any_of(leader.tracker.followers(), [&](const auto& follower) {
    return follower.second.abstains && follower.first != id && IsRecentlyActive(follower.second);
  });
}

}  // namespace keel::raft
