// A member whose log may lack entries that it has acknowledged abstains until a leader has given them back (README.md,
// "Abstaining"). Its term and vote are intact, so it follows and acknowledges as any follower does.

#include <algorithm>

#include "raft/core_impl.h"
#include "raft/mutant.h"

namespace keel::raft {

// --- The member that abstains

void Core::Impl::NoteRepairTarget(const Heartbeat& heartbeat) {
  if (!abstention_ || heartbeat.repair_id != abstention_->repair_id) return;
  // The first answer of a term is kept, because a busy leader's last entry is always ahead of its followers.
  if (abstention_->repaired_at && abstention_->repaired_at->term == term_) return;
  abstention_->repaired_at = EntryId{term_, heartbeat.repair_through};
  EndAbstentionIfRepaired();
}

void Core::Impl::EndAbstentionIfRepaired() {
  if (!abstention_ || is_installing()) return;
  const std::optional<EntryId>& target = abstention_->repaired_at;
  const bool holds_target =
      target && target->index <= log_.stable() && (target->index < log_.base().index || log_.Has(*target));
  // A later leader was elected without this member, and its entries follow all that earlier terms have committed. This
  // also ends an abstention under a leader whose version names no target.
  const bool holds_later_term = log_.TermAt(log_.stable()) > abstention_->since;
  if (holds_target || holds_later_term || (target && KEEL_MUTANT(kAbstentionEndsEarly))) abstention_.reset();
}

// --- Its leader

void Core::Impl::NoteAbstention(LeaderRole& leader, MemberId from, Progress& progress, uint64_t repair_id) {
  progress.abstains = repair_id != 0;
  if (!progress.abstains) return;
  Send(from, Heartbeat{.quiet = true, .repair_id = repair_id, .repair_through = log_.last().index});
  // The follower counts as up to date, so only an empty append can find out what it has lost.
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
