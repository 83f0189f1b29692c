#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "raft/node.h"
#include "raft/types.h"
#include "server/store/space_alarm.h"

namespace keel::server {

// Tells Raft how much room the member's disk has, and the log what follows from it. Owned by one thread.
class DiskWatch {
 public:
  // `look` says what is left. `node` outlives it.
  DiskWatch(std::function<raft::Room()> look, raft::Node* node) : look_(std::move(look)), node_(*node) {}

  // Several times a second.
  SpaceAlarm::DiskState Poll();

 private:
  void NoteNeed(raft::Need need);

  const std::function<raft::Room()> look_;
  raft::Node& node_;
  raft::Room room_ = raft::Room::kEnough;
  // What was last said in the log.
  raft::Room noted_room_ = raft::Room::kEnough;
  raft::Need noted_need_ = raft::Need::kUnsaid;
};

// The members that the group goes on without, because they are away or their disks are full; nullopt: `self` does not
// lead.
std::optional<std::vector<uint64_t>> SparedMembers(const raft::Node& node, uint64_t self);

}  // namespace keel::server
