#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "raft/node.h"
#include "raft/types.h"
#include "server/store/space_alarm.h"

namespace keel::server {

// Reports the member's free disk space to Raft, and logs the consequences. Owned by one thread.
class DiskWatch {
 public:
  // `look` measures the free space. `node` must outlive this object.
  DiskWatch(std::function<raft::Room()> look, raft::Node* node) : look_(std::move(look)), node_(*node) {}

  // The owner calls this several times a second.
  SpaceAlarm::DiskState Poll();

 private:
  void NoteNeed(raft::Need need);

  const std::function<raft::Room()> look_;
  raft::Node& node_;
  raft::Room room_ = raft::Room::kEnough;
  // The state that was last logged.
  raft::Room noted_room_ = raft::Room::kEnough;
  raft::Need noted_need_ = raft::Need::kUnsaid;
};

// Returns the members that are down or out of disk space while a majority can continue without them. Returns nullopt if
// `self` is not the leader.
std::optional<std::vector<uint64_t>> SparedMembers(const raft::Node& node, uint64_t self);

}  // namespace keel::server
