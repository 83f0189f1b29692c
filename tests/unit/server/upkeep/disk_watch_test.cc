#include "server/upkeep/disk_watch.h"

#include <gtest/gtest.h>

#include "tests/unit/server/store/one_member.h"

namespace keel::server {
namespace {

TEST(DiskWatchTest, TellsRaftWhatChangesAndTheAlarmWhatFollows) {
  OneMember member;
  raft::Room left = raft::Room::kEnough;
  DiskWatch watch([&left] { return left; }, &member.node());
  EXPECT_EQ(watch.Poll(), SpaceAlarm::DiskState::kHasRoom);
  EXPECT_EQ(member.node().room_reports(), 0);

  left = raft::Room::kLow;
  EXPECT_EQ(watch.Poll(), SpaceAlarm::DiskState::kLow) << "the leader has yet to say what that means";
  EXPECT_EQ(watch.Poll(), SpaceAlarm::DiskState::kLow);
  EXPECT_EQ(member.node().room_reports(), 1);
  EXPECT_EQ(member.node().status().core.room, raft::Room::kLow);
  member.node().SetNeed(raft::Need::kNeeded);
  EXPECT_EQ(watch.Poll(), SpaceAlarm::DiskState::kLowAndNeeded);
  member.node().SetNeed(raft::Need::kSpared);
  EXPECT_EQ(watch.Poll(), SpaceAlarm::DiskState::kLow);

  left = raft::Room::kEnough;
  EXPECT_EQ(watch.Poll(), SpaceAlarm::DiskState::kHasRoom) << "whatever was said before";
  EXPECT_EQ(member.node().status().core.room, raft::Room::kEnough);
}

}  // namespace
}  // namespace keel::server
