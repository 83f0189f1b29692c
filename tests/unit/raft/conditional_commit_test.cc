// Tests when a follower may commit its own proposal before the leader does, and that reads stay linearizable meanwhile.

#include <gtest/gtest.h>

#include <utility>
#include <vector>

#include "tests/unit/raft/rig.h"

namespace keel::raft {
namespace {

// Member 1 leads in term 1, and has committed index 1.
class ConditionalLeaderTest : public testing::Test {
 protected:
  using Indexes = std::vector<uint64_t>;

  explicit ConditionalLeaderTest(uint64_t members = 3) : rig_(members) { rig_.LeadAndCommit(); }

  void Receive(uint64_t from, MessageBody body) { ASSERT_TRUE(rig_.Receive(from, 1, std::move(body)).ok()); }
  void Forward(uint64_t from) {
    Receive(from, ForwardProposal{.payloads = {Payload("c")}, .accepts_conditional_commit = true});
  }
  // Forwards a proposal from member 2, and expects the leader to allow member 2 to commit it at index 2.
  void CommitConditionally() {
    Forward(2);
    rig_.Sync();
    EXPECT_EQ(ConditionalCommits(2), Indexes{2});
    rig_.Clear();
  }
  void Read() {
    rig_.core.ReadIndex(ReadId(7));
    rig_.Drain();
  }
  Indexes ConditionalCommits(uint64_t to) const {
    Indexes indexes;
    for (const Heartbeat& heartbeat : rig_.Sent<Heartbeat>(to)) {
      if (heartbeat.conditional_commit != Index(0)) indexes.push_back(heartbeat.conditional_commit.value());
    }
    return indexes;
  }
  Indexes ReadIndexes() const {
    Indexes indexes;
    for (const ReadResult& read : rig_.reads) indexes.push_back(read.index.value());
    return indexes;
  }

  Rig rig_;
};

TEST_F(ConditionalLeaderTest, OnlyTheProposerIsToldAndOnlyAfterTheLeadersSync) {
  Forward(2);
  EXPECT_EQ(ConditionalCommits(2), Indexes{});
  rig_.Sync();
  EXPECT_EQ(ConditionalCommits(2), Indexes{2});
  EXPECT_EQ(ConditionalCommits(3), Indexes{});
  EXPECT_EQ(rig_.core.status().commit, Index(1));
}

TEST_F(ConditionalLeaderTest, TheSyncOfAnEarlierEntryDoesNotCount) {
  ASSERT_TRUE(rig_.Propose("earlier").ok());
  rig_.Ack(2, 2);
  rig_.Ack(3, 2);
  Forward(2);
  rig_.core.OnAppended(rig_.appends.at(0).ticket);
  rig_.Drain();
  EXPECT_EQ(ConditionalCommits(2), Indexes{});
}

TEST_F(ConditionalLeaderTest, TheConditionalCommitReplacesTheProposersCommitNotice) {
  CommitConditionally();
  rig_.Ack(2, 2);
  rig_.Ack(3, 2);
  EXPECT_TRUE(rig_.Sent<Heartbeat>(2).empty());
  EXPECT_EQ(rig_.Sent<Heartbeat>(3).at(0).commit.index, Index(2));
  rig_.Tick();
  EXPECT_EQ(rig_.Sent<Heartbeat>(2).at(0).commit.index, Index(2)) << "a heartbeat repairs a loss";
}

TEST_F(ConditionalLeaderTest, AFollowerOfAnEarlierVersionGetsACommitNotice) {
  Receive(2, ForwardProposal{.payloads = {Payload("c")}});
  rig_.Sync();
  rig_.Ack(2, 2);
  EXPECT_EQ(ConditionalCommits(2), Indexes{});
  EXPECT_EQ(rig_.Sent<Heartbeat>(2).at(0).commit.index, Index(2));
}

TEST_F(ConditionalLeaderTest, NoneAfterAnUncommittedMembershipChange) {
  ASSERT_TRUE(rig_.Change({.remove = Ids({3})}).ok());
  Forward(2);
  rig_.Sync();
  EXPECT_EQ(ConditionalCommits(2), Indexes{});
}

TEST_F(ConditionalLeaderTest, NoneBeforeAnUncommittedMembershipChange) {
  Forward(2);
  ASSERT_TRUE(rig_.Change({.remove = Ids({3})}).ok());
  rig_.Sync();
  EXPECT_EQ(ConditionalCommits(2), Indexes{});
}

TEST_F(ConditionalLeaderTest, NoneDuringAReadRound) {
  Forward(2);
  Read();
  rig_.Sync();
  Receive(3, HeartbeatResponse{.read_round = 1});
  EXPECT_EQ(ConditionalCommits(2), Indexes{});
  EXPECT_EQ(ReadIndexes(), Indexes{1});
}

TEST_F(ConditionalLeaderTest, AReadSeesWhatASilentProposerMayHaveCommitted) {
  CommitConditionally();
  Read();
  Receive(3, HeartbeatResponse{.read_round = 1});
  EXPECT_EQ(ReadIndexes(), Indexes{});
  rig_.Ack(3, 2);
  EXPECT_EQ(ReadIndexes(), Indexes{2});
}

TEST_F(ConditionalLeaderTest, SoDoesAForwardedRead) {
  CommitConditionally();
  Receive(3, ReadIndexRequest{.id = ReadId(7)});
  Receive(3, HeartbeatResponse{.read_round = 1});
  EXPECT_TRUE(rig_.Sent<ReadIndexResponse>(3).empty());
  rig_.Ack(2, 2);
  EXPECT_EQ(rig_.Sent<ReadIndexResponse>(3).at(0).index, Index(2));
}

TEST_F(ConditionalLeaderTest, AReadDoesNotWaitForStalledDisks) {
  CommitConditionally();
  Read();
  EXPECT_EQ(ConditionalCommits(2), Indexes{2});
  EXPECT_EQ(ConditionalCommits(3), Indexes{});
  Receive(2, HeartbeatResponse{.read_round = 1, .condition_unmet = true});
  EXPECT_EQ(ReadIndexes(), Indexes{1});
}

TEST_F(ConditionalLeaderTest, OnlyTheProposersAnswerToTheCurrentRoundShowsThatTheConditionIsUnmet) {
  CommitConditionally();
  Read();
  Receive(2, HeartbeatResponse{.read_round = 1, .condition_unmet = true});
  rig_.Clear();
  Read();
  Receive(2, HeartbeatResponse{.read_round = 1, .condition_unmet = true});
  Receive(2, HeartbeatResponse{.read_round = 2});
  Receive(2, HeartbeatResponse{.read_round = 3, .condition_unmet = true});
  Receive(3, HeartbeatResponse{.read_round = 2, .condition_unmet = true});
  EXPECT_EQ(ReadIndexes(), Indexes{});
}

TEST_F(ConditionalLeaderTest, TheCommitBoundOutlastsTheLeadership) {
  EXPECT_EQ(rig_.core.status().commit_bound, Index(1));
  CommitConditionally();
  rig_.Tick(2 * kElectionTicks);
  ASSERT_NE(rig_.core.status().role, Role::kLeader);
  EXPECT_EQ(rig_.core.status().commit_bound, Index(2));
}

class ConditionalLeaderOfFiveTest : public ConditionalLeaderTest {
 protected:
  ConditionalLeaderOfFiveTest() : ConditionalLeaderTest(5) {}
};

TEST_F(ConditionalLeaderOfFiveTest, TwoCopiesAreNoQuorum) {
  Forward(2);
  rig_.Sync();
  EXPECT_EQ(ConditionalCommits(2), Indexes{});
}

// Member 1 follows member 2 in term 2, with one uncommitted entry of term 1.
class ConditionalFollowerTest : public testing::Test {
 protected:
  ConditionalFollowerTest() {
    Receive(Heartbeat{});
    rig_.Sync();
  }

  void Receive(MessageBody body, uint64_t term = 2) { ASSERT_TRUE(rig_.Receive(2, term, std::move(body)).ok()); }
  void Append(uint64_t term = 2) {
    Receive(AppendRequest{.prev = {Term(1), Index(1)}, .entries = Entries(2, {term, term})}, term);
  }
  void Allow(uint64_t index) { Receive(Heartbeat{.conditional_commit = Index(index)}); }
  bool ReportedUnmet() const { return rig_.Sent<HeartbeatResponse>(2).back().condition_unmet; }
  Index Commit() const { return rig_.core.status().commit; }

  Rig rig_{RigOptions(), RigState(3, {1})};
};

TEST_F(ConditionalFollowerTest, CommitsAfterItsOwnSyncAndNoFurtherThanAllowed) {
  Append();
  Allow(2);
  EXPECT_EQ(Commit(), Index(0));
  EXPECT_TRUE(ReportedUnmet());
  rig_.Sync();
  EXPECT_EQ(Commit(), Index(2));
}

TEST_F(ConditionalFollowerTest, CommitsAtOnceWhatIsStored) {
  Append();
  rig_.Sync();
  Allow(3);
  EXPECT_EQ(Commit(), Index(3));
  EXPECT_FALSE(ReportedUnmet());
}

TEST_F(ConditionalFollowerTest, TheConditionalCommitMayOvertakeItsEntries) {
  Allow(3);
  Receive(Heartbeat{});
  Append();
  rig_.Sync();
  EXPECT_EQ(Commit(), Index(3));
}

TEST_F(ConditionalFollowerTest, AnEntryOfAnEarlierTermDoesNotMeetTheCondition) {
  Allow(1);
  EXPECT_EQ(Commit(), Index(0));
}

TEST_F(ConditionalFollowerTest, TheConditionalCommitEndsWithItsTerm) {
  Allow(2);
  Append(/*term=*/3);
  rig_.Sync();
  EXPECT_EQ(Commit(), Index(0));
}

TEST_F(ConditionalFollowerTest, ALaterMembershipEntryLeavesTheCommitToTheLeader) {
  std::vector<Entry> entries = Entries(2, {2, 2});
  entries.back().type = EntryType::kMembership;
  entries.back().payload = EncodeMembershipEntry(Voters({1, 2, 3, 4}), "");
  Allow(2);
  Receive(AppendRequest{.prev = {Term(1), Index(1)}, .entries = entries});
  rig_.Sync();
  EXPECT_EQ(Commit(), Index(0));
}

}  // namespace
}  // namespace keel::raft
