#include "server/upkeep/disk_watch.h"

#include "base/log.h"

namespace keel::server {

SpaceAlarm::DiskState DiskWatch::Poll() {
  const raft::Room room = look_();
  if (room != room_) node_.ReportRoom(room);
  room_ = room;
  // `need` says whether a quorum depends on this member despite its low disk space. It is ignored once there is enough
  // space, because Raft may not have processed ReportRoom() yet.
  const raft::Need need = room == raft::Room::kEnough ? raft::Need::kUnsaid : node_.status().core.need;
  NoteNeed(need);
  if (room == raft::Room::kEnough) return SpaceAlarm::DiskState::kHasRoom;
  return need == raft::Need::kNeeded ? SpaceAlarm::DiskState::kLowAndNeeded : SpaceAlarm::DiskState::kLow;
}

void DiskWatch::NoteNeed(raft::Need need) {
  if (room_ == noted_room_ && need == noted_need_) return;
  // A shortage is logged only once it is known whether the cluster needs this member.
  if (room_ != raft::Room::kEnough && need == raft::Need::kUnsaid) return;
  if (room_ == raft::Room::kEnough) {
    KEEL_LOG_INFO("the disk has free space again; this member is back in full service");
  } else if (need == raft::Need::kNeeded) {
    KEEL_LOG_WARN(
        "the disk is nearly full and the cluster needs this member: puts are refused, deletes and compactions are "
        "accepted; free disk space or compact the history");
  } else if (room_ == raft::Room::kLow) {
    KEEL_LOG_WARN(
        "the disk is nearly full; this member gives up leadership, and commits do not wait for it; free disk space");
  } else {
    KEEL_LOG_WARN(
        "the disk is full; the cluster goes on without this member, which gets no more writes; free disk space");
  }
  noted_room_ = room_;
  noted_need_ = need;
}

std::optional<std::vector<uint64_t>> SparedMembers(const raft::Node& node, uint64_t self) {
  if (node.leader() != raft::MemberId(self)) return std::nullopt;
  std::vector<uint64_t> spared;
  const raft::NodeStatus status = node.status();
  spared.reserve(status.core.membership.observers.size());
  for (const raft::MemberId observer : status.core.membership.observers) spared.push_back(observer.value());
  for (const raft::FollowerStatus& follower : status.followers) {
    if (follower.spared) spared.push_back(follower.id.value());
  }
  return spared;
}

}  // namespace keel::server
