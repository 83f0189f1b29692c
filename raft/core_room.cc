// Handles full disks. A member reports to the leader when it is low on disk space. If a majority still has space, the
// leader answers kSpared: nobody waits for the member, and it gets no more entries once its space runs out. It still
// votes, answers heartbeats and confirms reads. Otherwise the leader answers kNeeded: the quorum depends on the member,
// so the application must propose only commands that free space. Leadership moves to members with free space.

#include <algorithm>

#include "raft/core_impl.h"

namespace keel::raft {
namespace {

// All durations below are in election timeouts. An unresponsive member may be restarting, so for kAway it still counts
// as having free space.
constexpr uint64_t kAway = 5;
// A leader with a full disk tries to transfer leadership for this long, then concludes that the quorum depends on it.
constexpr uint64_t kYield = 3;
// The pause between attempts to transfer leadership, each of which delays proposals.
constexpr uint64_t kYieldPause = 4;
constexpr uint64_t kYieldTimeouts = 10;  // See CoreOptions::known_commit.
constexpr uint64_t kElectionsLeft = 2;   // A member with a full disk waits this long before it campaigns.
constexpr int kSnapshotPause = 30;       // The pause before resending a snapshot to a member low on disk space.

}  // namespace

void Core::Impl::SetRoom(Room room) {
  if (room == room_) return;
  const bool lacked = room_ != Room::kEnough;
  room_ = room;
  if (LeaderRole* const leading = leader_role()) {
    leading->flush = true;  // The set of followers that get entries may have changed.
  } else if (leader() != kNobody && !membership().IsObserver(options_.id)) {
    // Sends an extra heartbeat response, so that the leader learns of the change in free space at once.
    SendHeartbeatResponse(leader());
  }
  if (lacked) return;
  lacks_room_since_ = ticks_;
  if (auto* follower = std::get_if<FollowerRole>(&role_)) follower->need = Need::kUnsaid;
}

bool Core::Impl::MajorityHasRoom(const LeaderRole& leader) const {
  return leader.tracker.IsSoOfQuorum(room_ == Room::kEnough, [this](const Progress& progress) {
    return progress.room() == Room::kEnough && !IsAway(progress);
  });
}

Need Core::Impl::NeedOf(const LeaderRole& leader, MemberId id, const Progress& progress) const {
  if (progress.room() == Room::kEnough) return Need::kUnsaid;
  // A voter that is low on space can help the quorum only if it can catch up from the log, because a snapshot needs
  // extra space. If its disk is full, the missing entries must also be in the leader's cache.
  const Index first = progress.room() == Room::kNone ? log_.cached_first() : log_.base().index + 1;
  const bool is_of_use = membership().IsVoter(id) && progress.next() >= first;
  return is_of_use && !MajorityHasRoom(leader) ? Need::kNeeded : Need::kSpared;
}

bool Core::Impl::IsSpared(const LeaderRole& leader, const Progress& progress) const {
  if (!IsAway(progress) && progress.room() == Room::kEnough) return false;
  // A follower counts as having free space only after it has reported that to this leader.
  return leader.tracker.IsSoOfQuorum(room_ == Room::kEnough, [this](const Progress& other) {
    return other.said_room == Room::kEnough && !IsAway(other);
  });
}

bool Core::Impl::IsAway(const Progress& progress) const {
  return ticks_ - progress.heard_at >= kAway * election_ticks();
}

bool Core::Impl::GetsEntries(const LeaderRole& leader, MemberId id, const Progress& progress) const {
  // A follower still gets entries for half an election timeout after its disk fills, so that the requests proposed
  // through it can finish.
  const bool is_new = 2 * (ticks_ - progress.room_since) < election_ticks();
  return progress.room() != Room::kNone || is_new || NeedOf(leader, id, progress) == Need::kNeeded;
}

// Returns the ticks to wait before resending a snapshot. The wait is longer if the follower is low on disk space. The
// leader still retries, because it cannot tell whether the snapshot will fit.
int Core::Impl::SnapshotPause(const Progress& progress) const {
  return options_.election_ticks * (progress.room() == Room::kEnough ? 1 : kSnapshotPause);
}

Need Core::Impl::OwnNeed() const {
  if (room_ == Room::kEnough) return Need::kUnsaid;
  if (membership().IsObserver(options_.id)) return Need::kSpared;
  if (const LeaderRole* leader = leader_role()) {
    const bool may_yield =
        MajorityHasRoom(*leader) && ticks_ - std::max(leader->since, lacks_room_since_) < kYield * election_ticks();
    return may_yield ? Need::kUnsaid : Need::kNeeded;
  }
  const auto* const follower = std::get_if<FollowerRole>(&role_);
  if (follower == nullptr || follower->leader == kNobody) return Need::kUnsaid;
  if (follower->need != Need::kUnsaid) return follower->need;
  // A leader that does not track disk space never says whether the quorum needs this member. After an election timeout
  // without an answer, this member assumes that it is needed.
  const bool is_silent = ticks_ - std::max(follower->since, lacks_room_since_) >= election_ticks();
  return is_silent ? Need::kNeeded : Need::kUnsaid;
}

void Core::Impl::NoteRoom(LeaderRole& leader, MemberId from, Progress& progress, Room room) {
  if (progress.said_room == room) return;
  const bool is_news = progress.room() != room;
  progress.said_room = room;
  if (!is_news) return;
  progress.room_since = ticks_;
  progress.EndPause();
  leader.flush = true;
  SendHeartbeat(leader, from, progress);  // Tells the follower at once whether the quorum needs it.
}

bool Core::Impl::LeavesElectionToOthers() const {
  if (log_.last().index < options_.known_commit && ticks_ < kYieldTimeouts * election_ticks()) return true;
  const bool is_alone = membership().voters.size() <= 1 && !membership().is_joint();
  return room_ != Room::kEnough && !is_alone && ticks_ - led_at_ < kElectionsLeft * election_ticks();
}

void Core::Impl::HandOverForRoom(LeaderRole& leader) {
  if (ticks_ < leader.yield_at) return;
  // Picks a successor that has an entry of this term. Any other follower would take too long to catch up.
  const MemberId successor = Successor(leader, leader.term_start);
  if (successor == kNobody || leader.tracker.Find(successor)->said_room != Room::kEnough) return;
  leader.yield_at = ticks_ + kYieldPause * election_ticks();
  TransferLeadership(successor).IgnoreError();
}

}  // namespace keel::raft
