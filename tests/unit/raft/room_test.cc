// Members whose disks are nearly full (core_room.cc).

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "raft/core.h"
#include "tests/unit/raft/rig.h"

namespace keel::raft {
namespace {

// Member 1 leads a group of three, with no work pending.
class RaftRoomTest : public testing::Test {
 protected:
  RaftRoomTest() { rig_.LeadAndCommit(); }

  void Hear(uint64_t from, Room room) {
    ASSERT_TRUE(rig_.Receive(from, rig_.core.status().term.value(), HeartbeatResponse{.room = room}).ok());
  }
  // Time passes while `others` answer heartbeats with their free space. They acknowledge no new entries.
  void Pass(int ticks, const std::map<uint64_t, Room>& others) {
    for (int tick = 0; tick < ticks; ++tick) {
      rig_.Tick();
      rig_.Sync();
      for (const auto& [from, room] : others) Hear(from, room);
    }
  }
  size_t EntriesSentTo(uint64_t to) const {
    size_t entries = 0;
    for (const AppendRequest& append : rig_.Sent<AppendRequest>(to)) entries += append.entries.size();
    return entries;
  }

  Rig rig_{3};
};

TEST_F(RaftRoomTest, NobodyWaitsForAFollowerWithoutRoomWhileAMajorityHasSome) {
  Hear(3, Room::kLow);
  ASSERT_EQ(rig_.Sent<Heartbeat>(3).size(), 1u) << "told at once";
  EXPECT_EQ(rig_.Sent<Heartbeat>(3)[0].need, Need::kSpared);
  rig_.Ack(2, 1);
  rig_.Ack(3, 1);
  ASSERT_TRUE(rig_.Propose("x").ok());
  EXPECT_EQ(EntriesSentTo(3), 1u) << "there is some room yet, and what makes more may be among them";

  Hear(3, Room::kNone);
  ASSERT_TRUE(rig_.Propose("asked of member 3").ok());
  EXPECT_EQ(EntriesSentTo(3), 2u) << "it has to answer";
  rig_.Ack(2, 3);
  rig_.Ack(3, 3);
  Pass(kElectionTicks / 2, {{2, Room::kEnough}, {3, Room::kNone}});
  ASSERT_TRUE(rig_.Propose("y").ok());
  rig_.Sync();
  EXPECT_EQ(EntriesSentTo(2), 3u);
  EXPECT_EQ(EntriesSentTo(3), 2u);
  rig_.Ack(2, 4);
  EXPECT_EQ(rig_.core.status().commit, Index(4));
  EXPECT_EQ(rig_.core.ReplicatedEverywhere(), Index(4)) << "the others keep no log for it";

  Hear(3, Room::kEnough);
  EXPECT_EQ(EntriesSentTo(3), 3u) << "it gets what it has missed";
}

TEST_F(RaftRoomTest, AFollowerWithoutRoomIsNeededWhenTheOthersAreNoMajority) {
  Hear(3, Room::kNone);
  Pass(kElectionTicks / 2, {{2, Room::kEnough}, {3, Room::kNone}});
  ASSERT_TRUE(rig_.Propose("x").ok());
  // Member 2 goes silent. It may only be restarting, so the leader waits five election timeouts before it sends entries
  // to member 3, whose disk is full.
  Pass(5 * kElectionTicks - 1, {{3, Room::kNone}});
  EXPECT_EQ(rig_.Sent<Heartbeat>(3).back().need, Need::kSpared);
  EXPECT_EQ(EntriesSentTo(3), 0u);
  Pass(2, {{3, Room::kNone}});
  EXPECT_EQ(rig_.Sent<Heartbeat>(3).back().need, Need::kNeeded);
  EXPECT_EQ(EntriesSentTo(3), 1u);
  rig_.Ack(3, 2);
  EXPECT_EQ(rig_.core.status().commit, Index(2));
}

TEST_F(RaftRoomTest, OneThatIsAwayIsSparedWhenTheOthersHaveRoom) {
  const auto is_spared = [&](size_t follower) { return rig_.core.followers()[follower].spared; };
  Pass(5 * kElectionTicks, {{3, Room::kEnough}});
  EXPECT_TRUE(is_spared(0));
  EXPECT_FALSE(is_spared(1));
  Hear(3, Room::kLow);
  EXPECT_FALSE(is_spared(0));
  EXPECT_FALSE(is_spared(1));
}

TEST_F(RaftRoomTest, ASnapshotThatMayNotFitIsTriedNowAndThen) {
  for (const char* text : {"x", "y", "z"}) ASSERT_TRUE(rig_.Propose(text).ok());
  rig_.Sync();
  rig_.Ack(2, 4);
  rig_.Apply();
  Hear(3, Room::kNone);
  rig_.core.OnLogTruncated(Index(4));
  const auto refuse = AppendResponse{.rejected = true, .index = Index(4), .hint = {Term(1), Index(1)}};
  ASSERT_TRUE(rig_.Receive(3, 1, refuse).ok());
  const std::map<uint64_t, Room> here = {{2, Room::kEnough}, {3, Room::kNone}};
  for (size_t sent = 1; sent <= 2; ++sent) {
    Pass(1, here);
    ASSERT_EQ(rig_.snapshots.size(), sent);
    rig_.core.OnSnapshotSent(MemberId(3), absl::ResourceExhaustedError("it does not fit"), EntryId());
    Pass(30 * kElectionTicks - 1, here);
    EXPECT_EQ(rig_.snapshots.size(), sent);
  }
  rig_.core.OnSnapshotSent(MemberId(3), absl::ResourceExhaustedError("it does not fit"), EntryId());
  Hear(3, Room::kEnough);
  EXPECT_EQ(rig_.snapshots.size(), 3u) << "at once when there is room";
}

TEST_F(RaftRoomTest, ALeaderWithoutRoomHandsOverToOneWithRoom) {
  ASSERT_TRUE(rig_.Propose("x").ok());
  rig_.Sync();
  rig_.Ack(2, 2);
  rig_.Ack(3, 1);
  Hear(2, Room::kLow);
  rig_.core.SetRoom(Room::kLow);
  rig_.Clear();
  EXPECT_EQ(rig_.core.status().need, Need::kNeeded) << "two of three lack room";
  Pass(2, {{2, Room::kLow}, {3, Room::kEnough}});
  EXPECT_EQ(rig_.core.status().transfer_target, MemberId(3)) << "member 2 is further, and has no room";
  rig_.Ack(3, 2);
  EXPECT_EQ(rig_.Sent<TimeoutNow>(3).size(), 1u);
}

TEST_F(RaftRoomTest, ALeaderWithoutRoomGoesOnWhenNobodyTakesOver) {
  rig_.core.SetRoom(Room::kLow);
  rig_.Drain();
  EXPECT_EQ(rig_.core.status().need, Need::kUnsaid) << "somebody with room may take over";
  int refused = 0;
  constexpr int kTicks = 10 * kElectionTicks;
  for (int tick = 0; tick < kTicks; ++tick) {
    Pass(1, {{2, Room::kEnough}, {3, Room::kEnough}});
    refused += rig_.Propose("x").ok() ? 0 : 1;
  }
  EXPECT_EQ(rig_.core.status().role, Role::kLeader);
  EXPECT_EQ(rig_.core.status().need, Need::kNeeded);
  EXPECT_GT(refused, 0);
  EXPECT_LT(refused, kTicks / 2) << "proposals must have their time between two attempts";
}

TEST_F(RaftRoomTest, ALeaderWithoutRoomStaysWhenNobodyHasAny) {
  rig_.core.SetRoom(Room::kLow);
  for (uint64_t other : {2, 3}) Hear(other, Room::kLow);
  Pass(2 * kElectionTicks, {{2, Room::kLow}, {3, Room::kLow}});
  EXPECT_EQ(rig_.core.status().transfer_target, kNobody);
  EXPECT_EQ(rig_.core.status().need, Need::kNeeded);
  rig_.Clear();
  ASSERT_TRUE(rig_.Propose("delete").ok());
  rig_.Sync();
  EXPECT_EQ(EntriesSentTo(2), 1u);
  EXPECT_EQ(EntriesSentTo(3), 1u);
}

TEST(RaftRoomFollowerTest, SaysSoAtOnceAndWithEveryAnswer) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 4, Heartbeat{}).ok());
  rig.Sync();
  rig.Clear();
  rig.core.SetRoom(Room::kLow);
  rig.Drain();
  ASSERT_EQ(rig.Sent<HeartbeatResponse>(2).size(), 1u);
  EXPECT_EQ(rig.Sent<HeartbeatResponse>(2)[0].room, Room::kLow);
  EXPECT_EQ(rig.core.status().need, Need::kUnsaid);
  ASSERT_TRUE(rig.Receive(2, 4, Heartbeat{.need = Need::kSpared}).ok());
  EXPECT_EQ(rig.core.status().need, Need::kSpared);
  EXPECT_EQ(rig.Sent<HeartbeatResponse>(2).back().room, Room::kLow);
  ASSERT_TRUE(rig.Receive(2, 4, Heartbeat{.quiet = true}).ok());
  EXPECT_EQ(rig.core.status().need, Need::kSpared) << "a quiet one says nothing of it";
  rig.core.SetRoom(Room::kEnough);
  rig.Drain();
  EXPECT_EQ(rig.core.status().need, Need::kUnsaid);
  EXPECT_EQ(rig.Sent<HeartbeatResponse>(2).back().room, Room::kEnough);
}

TEST(RaftRoomFollowerTest, ReportsAFullDiskInAnswersToAnEarlierTerm) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 3, Heartbeat{}).ok());
  rig.Sync();
  rig.core.SetRoom(Room::kNone);
  ASSERT_TRUE(rig.Receive(2, 3, Heartbeat{}).ok());
  rig.Clear();
  ASSERT_TRUE(rig.Receive(2, 2, Heartbeat{}).ok());
  ASSERT_TRUE(rig.Receive(2, 2, AppendRequest{}).ok());
  const auto answers = rig.Sent<HeartbeatResponse>(2);
  ASSERT_EQ(answers.size(), 2u);
  for (const HeartbeatResponse& answer : answers) EXPECT_EQ(answer.room, Room::kNone);
}

TEST(RaftRoomFollowerTest, IsNeededByALeaderThatKnowsNothingOfRoom) {
  Rig rig(3);
  rig.core.SetRoom(Room::kLow);
  for (int tick = 0; tick < kElectionTicks; ++tick) {
    ASSERT_TRUE(rig.Receive(2, 4, Heartbeat{}).ok());
    EXPECT_EQ(rig.core.status().need, Need::kUnsaid);
    rig.Tick();
  }
  ASSERT_TRUE(rig.Receive(2, 4, Heartbeat{}).ok());
  EXPECT_EQ(rig.core.status().need, Need::kNeeded);
  // A member accepts entries despite its full disk if the leader needs it for a quorum.
  rig.core.SetRoom(Room::kNone);
  ASSERT_TRUE(rig.Receive(2, 4, AppendRequest{.entries = Entries(1, {4})}).ok());
  rig.Sync();
  EXPECT_EQ(rig.core.status().last.index, Index(1));
}

TEST(RaftRoomFollowerTest, LeavesTheElectionToOthersForAWhile) {
  Rig rig(3);
  rig.core.SetRoom(Room::kLow);
  ASSERT_TRUE(rig.Receive(2, 4, Heartbeat{}).ok());
  rig.Sync();
  rig.core.OnPeerDied(MemberId(2));
  rig.Drain();
  rig.Tick(2 * kElectionTicks - 1);
  EXPECT_TRUE(rig.Sent<VoteRequest>(3).empty());
  // The member eventually campaigns despite low disk space, because the others may lag or be low on space too.
  rig.Tick(2 * kElectionTicks);
  EXPECT_FALSE(rig.Sent<VoteRequest>(3).empty());
}

TEST(RaftRoomFollowerTest, VotesAllTheSame) {
  Rig rig(3);
  rig.core.SetRoom(Room::kNone);
  ASSERT_TRUE(rig.Receive(2, 4, VoteRequest{}).ok());
  rig.Sync();
  ASSERT_EQ(rig.Sent<VoteResponse>(2).size(), 1u);
  EXPECT_TRUE(rig.Sent<VoteResponse>(2)[0].granted);
}

TEST(RaftRoomFollowerTest, StandsAtOnceWhenItIsAlone) {
  Rig rig(1);
  rig.core.SetRoom(Room::kLow);
  rig.core.Campaign();
  rig.Sync();
  EXPECT_EQ(rig.core.status().role, Role::kLeader);
  EXPECT_EQ(rig.core.status().need, Need::kNeeded);
}

}  // namespace
}  // namespace keel::raft
