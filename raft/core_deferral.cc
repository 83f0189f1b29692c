// What a leader may leave unsent to an idle follower, one where no client reads or watches (README.md, "Idle
// followers"). A deferred message is only a late message, so no rule of Raft depends on these choices.

#include <algorithm>

#include "raft/core_impl.h"

namespace keel::raft {
namespace {

// A larger backlog would save little more, and would delay the follower's next own proposal.
constexpr uint64_t kDeferredEntriesMax = 32;
constexpr size_t kDeferredBytesMax = 64 << 10;

}  // namespace

void Core::Impl::DeferIdleFollowers(bool defers) {
  LeaderRole* leader = leader_role();
  if (leader == nullptr || leader->deferral.has_value() == defers) return;
  if (defers) {
    leader->deferral = Deferral{.first_commit = log_.commit(), .trial = log_.last().index + 1};
  } else {
    NoteStalls(*leader);
    leader->deferral.reset();
    leader->flush = true;
  }
}

// A member has stalled if it lagged for the whole period while the others committed. Such a disk tends to stall again,
// and only full replication hides a stall from the clients.
void Core::Impl::NoteStalls(LeaderRole& leader) {
  if (log_.commit() < leader.deferral->trial) return;
  const Index due = leader.deferral->first_commit;
  const uint64_t until = ticks_ + election_ticks();
  if (log_.stable() < due) leader.suspect_until = until;
  for (auto& [id, progress] : leader.tracker.followers()) {
    if (progress.match() < due) progress.suspect_until = until;
  }
}

void Core::Impl::NoteAwaited(LeaderRole& leader, MemberId follower, Index first, Index last) {
  Progress* progress = leader.tracker.Find(follower);
  if (progress == nullptr || last < first || last <= progress->commit_sent) return;
  progress->awaited_first = progress->is_waiting() ? std::min(progress->awaited_first, first) : first;
  progress->awaited_last = std::max(progress->awaited_last, last);
  leader.flush = true;
}

void Core::Impl::NoteForwarded(LeaderRole& leader, MemberId from, Index first) {
  NoteAwaited(leader, from, first, log_.last().index);
  if (leader.deferral) leader.deferral->forwarded = {.from = from, .first = first, .last = log_.last().index};
}

void Core::Impl::NoteFastestQuorum(LeaderRole& leader, Index new_commit) {
  if (!leader.deferral) return;
  const Index trial = leader.deferral->trial;
  if (trial <= log_.commit() || new_commit < trial) return;
  leader.deferral->leader_is_fast = log_.stable() >= trial && ticks_ >= leader.suspect_until;
  for (auto& [id, progress] : leader.tracker.followers()) {
    progress.is_fast = progress.match() >= trial && ticks_ >= progress.suspect_until;
  }
}

bool Core::Impl::MayDefer(const LeaderRole& leader, MemberId to, const Progress& progress) const {
  return leader.deferral && progress.is_idle && !leader.transfer && progress.state() == Progress::State::kReplicate &&
         progress.commit_sent >= memberships_.index() && membership().IsVoter(to);
}

bool Core::Impl::DefersCommit(const LeaderRole& leader, MemberId to, const Progress& progress) const {
  const bool is_awaited = progress.is_waiting() && progress.awaited_first <= log_.commit();
  return !is_awaited && MayDefer(leader, to, progress);
}

bool Core::Impl::DefersEntries(const LeaderRole& leader, MemberId to, const Progress& progress) const {
  if (!MayDefer(leader, to, progress) || !leader.deferral->leader_is_fast) return false;
  return progress.awaited_last < progress.next() && CommitsWithout(leader, progress) && HasSmallBacklog(progress);
}

// Whether the uncommitted entries are answered as soon without this follower.
bool Core::Impl::CommitsWithout(const LeaderRole& leader, const Progress& progress) const {
  if (log_.commit() == log_.last().index) return true;
  const auto is_healthy = [](const Progress& other) {
    return other.state() == Progress::State::kReplicate && other.room() == Room::kEnough;
  };
  // A follower answers its client only after its own write, so that write might as well complete the quorum.
  const ForwardedEntries& forwarded = leader.deferral->forwarded;
  if (forwarded.first <= log_.commit() + 1 && forwarded.last == log_.last().index &&
      leader.tracker.FormsQuorumWith(forwarded.from)) {
    const auto proposer = leader.tracker.followers().find(forwarded.from);
    return proposer != leader.tracker.followers().end() && is_healthy(proposer->second);
  }
  return !progress.is_fast && leader.tracker.IsSoOfQuorum(/*own=*/true, [&](const Progress& other) {
    return other.is_fast && is_healthy(other);
  });
}

bool Core::Impl::HasSmallBacklog(const Progress& progress) const {
  const Index last = log_.last().index;
  if (progress.next() < log_.cached_first() || progress.next() + kDeferredEntriesMax <= last) return false;
  return log_.CachedBytes(progress.next(), last) <= kDeferredBytesMax;
}

bool Core::Impl::AwaitsFollowers() const {
  const LeaderRole* leader = leader_role();
  return leader != nullptr && std::ranges::any_of(leader->tracker.followers(), [&](const auto& follower) {
           const auto& [id, progress] = follower;
           if (progress.match() == log_.last().index || !IsActiveReplica(*leader, id, progress)) return false;
           return progress.match() + 1 < progress.next() || !DefersEntries(*leader, id, progress);
         });
}

Index Core::Impl::CommittedEverywhere() const {
  const LeaderRole* leader = leader_role();
  if (leader == nullptr) return Index(0);
  Index least = log_.stable();
  for (const auto& [id, progress] : leader->tracker.followers()) {
    least = std::min({least, progress.match(), progress.commit_sent});
  }
  return least;
}

}  // namespace keel::raft
