// Tests abstaining: a member that may have lost acknowledged entries neither votes nor campaigns.

#include <gtest/gtest.h>

#include "raft/core.h"
#include "raft/divergence.h"
#include "tests/unit/raft/rig.h"

namespace keel::raft {
namespace {

// Member 1 is in term 4 and holds three entries.
InitialState Abstaining(uint64_t members) {
  InitialState initial = RigState(members, {3, 3, 4});
  initial.hard_state.abstains = true;
  return initial;
}

class RaftAbstainTest : public testing::Test {
 protected:
  void FromLeader(MessageBody body, uint64_t term = 4) {
    EXPECT_EQ(rig_.Receive(2, term, std::move(body)), absl::OkStatus());
  }
  uint64_t RepairId() {
    FromLeader(Heartbeat{});
    return rig_.Sent<HeartbeatResponse>(2).back().repair_id;
  }
  bool Abstains() const { return rig_.core.status().abstains; }

  Rig rig_{RigOptions(), Abstaining(3)};
};

TEST_F(RaftAbstainTest, ItGrantsNoVoteHoweverLongTheCandidatesLog) {
  for (const bool pre_vote : {true, false}) {
    ASSERT_TRUE(rig_.Receive(3, 9, VoteRequest{.last = {Term(8), Index(90)}, .pre_vote = pre_vote}).ok());
  }
  rig_.Sync();
  ASSERT_EQ(rig_.Sent<VoteResponse>(3).size(), 2U);
  for (const VoteResponse& response : rig_.Sent<VoteResponse>(3)) EXPECT_FALSE(response.granted);
  EXPECT_TRUE(rig_.appends.back().hard_state->abstains);
}

TEST_F(RaftAbstainTest, ItDoesNotCampaignEvenAloneOrWhenAsked) {
  FromLeader(Heartbeat{});
  FromLeader(TimeoutNow{});
  rig_.Tick(10 * kElectionTicks);
  rig_.Sync();
  EXPECT_TRUE(rig_.Sent<VoteRequest>(3).empty());

  Rig alone(RigOptions(), Abstaining(1));
  alone.Tick(10 * kElectionTicks);
  EXPECT_EQ(alone.core.status().role, Role::kFollower);
}

TEST_F(RaftAbstainTest, ItForgetsALeaderThatHasFallenSilent) {
  FromLeader(Heartbeat{});
  rig_.Tick(2 * kElectionTicks);
  EXPECT_EQ(rig_.core.status().leader, kNobody);
}

TEST_F(RaftAbstainTest, TheCommitOfALostEntryIsIgnored) {
  FromLeader(Heartbeat{.commit = {Term(4), Index(7)}});
  FromLeader(Heartbeat{.commit = {Term(4), Index(2)}});
  EXPECT_EQ(rig_.core.status().commit, Index(0));
}

TEST_F(RaftAbstainTest, ItNeverClaimsNotToHaveMetAConditionalCommit) {
  FromLeader(Heartbeat{.conditional_commit = Index(4)});
  EXPECT_FALSE(rig_.Sent<HeartbeatResponse>(2).back().condition_unmet);
}

TEST_F(RaftAbstainTest, ItVotesAgainWhenTheLeadersFirstTargetIsDurable) {
  FromLeader(Heartbeat{.repair_id = RepairId(), .repair_through = Index(5)});
  FromLeader(Heartbeat{.repair_id = RepairId(), .repair_through = Index(50)});
  FromLeader(AppendRequest{.prev = {Term(4), Index(3)}, .entries = Entries(4, {4, 4})});
  EXPECT_TRUE(Abstains());
  rig_.Sync();
  EXPECT_FALSE(Abstains());
  EXPECT_FALSE(rig_.appends.back().hard_state->abstains);
  EXPECT_EQ(RepairId(), 0U);
}

TEST_F(RaftAbstainTest, AnAnswerToAnEarlierProcessCountsForNothing) {
  FromLeader(Heartbeat{.repair_id = RepairId() + 2, .repair_through = Index(3)});
  EXPECT_TRUE(Abstains());
}

TEST_F(RaftAbstainTest, AnEntryOfALaterTermEndsItWithoutATarget) {
  FromLeader(AppendRequest{.prev = {Term(4), Index(3)}, .entries = Entries(4, {4})}, 5);
  rig_.Sync();
  EXPECT_TRUE(Abstains());
  FromLeader(AppendRequest{.prev = {Term(4), Index(4)}, .entries = Entries(5, {5})}, 5);
  rig_.Sync();
  EXPECT_FALSE(Abstains());
}

TEST_F(RaftAbstainTest, TheLeaderSendsAgainWhatWasAcknowledged) {
  Rig leader(3);
  leader.Lead();
  ASSERT_TRUE(leader.Propose("x").ok());
  leader.Sync();
  leader.Ack(2, 2);
  leader.Clear();
  ASSERT_TRUE(leader.Receive(2, 1, HeartbeatResponse{.repair_id = 7}).ok());
  EXPECT_EQ(leader.Sent<Heartbeat>(2).at(0), (Heartbeat{.quiet = true, .repair_id = 7, .repair_through = Index(2)}));
  EXPECT_TRUE(absl::IsNotFound(leader.core.TransferLeadership(MemberId(2))));
  for (size_t probe = 0; probe < 2; ++probe) {
    EXPECT_EQ(leader.Sent<AppendRequest>(2).at(probe).prev.index, Index(2));
    ASSERT_TRUE(leader.Receive(2, 1, AppendResponse{.rejected = true, .index = Index(2)}).ok());
  }
  EXPECT_EQ(leader.Sent<AppendRequest>(2).back().entries.size(), 2U);
}

TEST_F(RaftAbstainTest, AMemberThatHasCommittedWhatItsLeaderLacksServesNoRead) {
  for (const bool by_read : {true, false}) {
    InitialState initial = RigState(3, {3, 3, 4});
    initial.hard_state.commit = Index(3);
    Rig rig(RigOptions(), initial);
    ASSERT_TRUE(rig.Receive(2, 5, Heartbeat{}).ok());
    rig.core.ReadIndex(ReadId(1));
    rig.Sync();
    const MessageBody read = ReadIndexResponse{.id = rig.Sent<ReadIndexRequest>(2).at(0).id, .index = Index(2)};
    const MessageBody append = AppendRequest{.prev = {Term(3), Index(1)}, .entries = Entries(2, {5})};
    EXPECT_EQ(rig.Receive(2, 5, by_read ? read : append), DivergedError());
    EXPECT_TRUE(rig.reads.empty());
  }
}

TEST_F(RaftAbstainTest, AFollowerRefusesALeaderThatHasForgottenEntriesOfItsOwnTerm) {
  for (const bool by_read : {true, false}) {
    Rig rig(RigOptions(), RigState(3, {3}));
    AppendRequest append{.prev = {Term(3), Index(1)}, .entries = Entries(2, {5, 5}), .commit = Index(2)};
    ASSERT_TRUE(rig.Receive(2, 5, append).ok());
    const auto answer = [&rig](uint64_t index) {
      return ReadIndexResponse{.id = rig.Sent<ReadIndexRequest>(2).back().id, .index = Index(index)};
    };
    // A repeated append proves nothing, and neither does an answer that a later commit has overtaken.
    rig.core.ReadIndex(ReadId(1));
    rig.Sync();
    const MessageBody overtaken = answer(2);
    append.commit = Index(3);
    ASSERT_TRUE(rig.Receive(2, 5, append).ok());
    ASSERT_TRUE(rig.Receive(2, 5, overtaken).ok());

    rig.core.ReadIndex(ReadId(2));
    rig.Sync();
    append.entries.back().payload = Payload("another write");
    EXPECT_EQ(by_read ? rig.Receive(2, 5, answer(2)) : rig.Receive(2, 5, append), DivergedError());
  }
}

TEST_F(RaftAbstainTest, AFormerLeaderComparesItsUncommittedEntriesBeforeItCommitsThem) {
  Rig rig(3);
  rig.LeadAndCommit();
  const EntryId committed = rig.core.status().last;
  ASSERT_TRUE(rig.core.Propose({Payload("after the return")}).ok());
  rig.Sync();
  const EntryId own = rig.core.status().last;
  const uint64_t term = own.term.value() + 1;
  ASSERT_TRUE(rig.Receive(2, term, AppendRequest{.prev = own, .commit = own.index}).ok());
  rig.Sync();
  EXPECT_EQ(rig.core.status().commit, committed.index);
  EXPECT_EQ(rig.Sent<AppendResponse>(2).back().hint, committed);

  const Entry before{.id = own, .type = EntryType::kCommand, .payload = Payload("before the return")};
  ASSERT_TRUE(rig.Receive(2, term, AppendRequest{.prev = committed, .entries = {before}, .commit = own.index}).ok());
  rig.Sync();
  EXPECT_EQ(rig.core.status().commit, own.index);
  // A repeat would be refused if the member had kept its own entry.
  EXPECT_TRUE(rig.Receive(2, term, AppendRequest{.prev = committed, .entries = {before}}).ok());
}

TEST_F(RaftAbstainTest, TheOnlyVoterFollowsNoOtherLeader) {
  Rig rig(1);
  rig.LeadAndCommit();
  const EntryId own = rig.core.status().last;
  const uint64_t term = own.term.value() + 1;
  EXPECT_EQ(rig.Receive(2, term, AppendRequest{.prev = own, .commit = own.index}), DivergedError());
  // A commit beyond the log would otherwise make it an older copy, whose data is given up unasked.
  EXPECT_EQ(rig.Receive(2, term, Heartbeat{.commit = {own.term, own.index + 9}}), DivergedError());
  EXPECT_EQ(rig.core.status().leader, MemberId(1));
}

TEST_F(RaftAbstainTest, AVoterThatHasLostItsPromotionDoesNotClaimToBeAnObserver) {
  InitialState initial = Abstaining(3);
  initial.membership.voters = Ids({2, 3});
  initial.membership.observers = Ids({1});
  Rig rig(RigOptions(), initial);
  EXPECT_TRUE(absl::IsFailedPrecondition(rig.Receive(2, 5, VoteRequest{.last = {Term(4), Index(9)}})));
  rig.Sync();
  EXPECT_TRUE(rig.Sent<VoteResponse>(2).empty());
}

}  // namespace
}  // namespace keel::raft
