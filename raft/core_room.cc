// Disks without room. A member whose disk is nearly full says so, and its leader answers whether the group needs it all
// the same. As long as a majority has room it does not: then nobody waits for that member, and when next to nothing is
// left on its disk it gets no more entries. It still votes, answers heartbeats and confirms reads. When no majority has
// room, those without it are needed, and whoever owns the state machine must see to it that only what makes room is
// proposed. Leadership goes to members with room.

#include <algorithm>

#include "raft/core_impl.h"

namespace keel::raft {
namespace {

// All in election timeouts.
constexpr uint64_t kAway = 5;           // Who has room and is away, perhaps to start again, is counted on for so long.
constexpr uint64_t kYield = 3;          // So long a leader without room looks for a successor before it is needed.
constexpr uint64_t kYieldPause = 4;     // Between its attempts, each of which holds proposals up.
constexpr uint64_t kElectionsLeft = 2;  // So long a member without room leaves elections to others.
constexpr int kSnapshotPause = 30;      // Until a snapshot that may not fit is sent again.

}  // namespace

void Core::Impl::SetRoom(Room room) {
  if (room == room_) return;
  const bool lacked = room_ != Room::kEnough;
  room_ = room;
  if (LeaderRole* const leading = leader_role()) {
    leading->flush = true;  // Who is needed, and so gets entries, may have changed.
  } else if (leader() != kNobody && !membership().IsObserver(options_.id)) {
    // Heartbeats are answered with it, too; this one spares everybody the wait.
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
  // To be of use it must catch up: out of a snapshot that would take room for the whole state again, and where next to
  // nothing is left, out of more than a few entries too.
  const Index first = progress.room() == Room::kNone ? log_.cached_first() : log_.base().index + 1;
  const bool is_of_use = membership().IsVoter(id) && progress.next() >= first;
  return is_of_use && !MajorityHasRoom(leader) ? Need::kNeeded : Need::kSpared;
}

bool Core::Impl::IsSpared(const LeaderRole& leader, const Progress& progress) const {
  if (!IsAway(progress) && progress.room() == Room::kEnough) return false;
  // Nothing is taken for granted of who has yet to be heard by this leader.
  return leader.tracker.IsSoOfQuorum(room_ == Room::kEnough, [this](const Progress& other) {
    return other.said_room == Room::kEnough && !IsAway(other);
  });
}

bool Core::Impl::IsAway(const Progress& progress) const {
  return ticks_ - progress.heard_at >= kAway * election_ticks();
}

bool Core::Impl::GetsEntries(const LeaderRole& leader, MemberId id, const Progress& progress) const {
  // What was proposed at that member waits there for its entry. It takes a moment until nobody asks that member any
  // more.
  const bool is_new = 2 * (ticks_ - progress.room_since) < election_ticks();
  return progress.room() != Room::kNone || is_new || NeedOf(leader, id, progress) == Need::kNeeded;
}

// The receiver knows best whether it fits. A state that has become smaller may, and brings the member back.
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
  // A leader that says nothing for so long knows nothing of room: it sends everything, and counts on everybody.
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
  SendHeartbeat(leader, from, progress);  // It waits to hear whether it is needed.
}

bool Core::Impl::LeavesElectionToOthers() const {
  const bool is_alone = membership().voters.size() <= 1 && !membership().is_joint();
  return room_ != Room::kEnough && !is_alone && ticks_ - led_at_ < kElectionsLeft * election_ticks();
}

void Core::Impl::HandOverForRoom(LeaderRole& leader) {
  if (ticks_ < leader.yield_at) return;
  // Who has nothing of this term yet would take long to catch up.
  const MemberId successor = Successor(leader, leader.term_start);
  if (successor == kNobody || leader.tracker.Find(successor)->said_room != Room::kEnough) return;
  leader.yield_at = ticks_ + kYieldPause * election_ticks();
  TransferLeadership(successor).IgnoreError();
}

}  // namespace keel::raft
