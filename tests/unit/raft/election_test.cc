// Who leads, and when (Raft §5.2, §5.4.1; Thesis §4.2.3, §6.2, §9.6).

#include "raft/core.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/raft/rig.h"

namespace keel::raft {
namespace {

VoteRequest Vote(uint64_t last_term, uint64_t last_index) {
  return {.last = {Term(last_term), Index(last_index)}, .pre_vote = false, .transfer = false};
}
VoteRequest PreVote(uint64_t last_term, uint64_t last_index) {
  return {.last = {Term(last_term), Index(last_index)}, .pre_vote = true, .transfer = false};
}

TEST(RaftElectionTest, FollowerThatHearsNothingAsksBeforeItStands) {
  Rig rig(3);
  rig.Tick(2 * kElectionTicks);
  EXPECT_EQ(rig.core.status().role, Role::kPreCandidate);
  EXPECT_EQ(rig.core.status().term, Term(0));
  EXPECT_TRUE(rig.appends.empty());
  ASSERT_FALSE(rig.Sent<VoteRequest>(2).empty());
  EXPECT_TRUE(rig.Sent<VoteRequest>(2)[0].pre_vote);
  EXPECT_EQ(rig.sent[0].term, Term(1));
}

// Two servers that time out together would split the vote for ever (Raft §5.2, randomised timeouts).
TEST(RaftElectionTest, TimeoutsDependOnTheSeed) {
  std::vector<int> timeouts;
  for (uint64_t seed = 0; seed < 20; ++seed) {
    CoreOptions options = RigOptions();
    options.seed = seed;
    Rig rig(options, RigState(3));
    ASSERT_TRUE(rig.Receive(2, 1, Heartbeat{.quiet = true}).ok());
    rig.Sync();
    rig.Clear();
    int ticks = 0;
    while (rig.sent.empty()) rig.Tick(), ++ticks;
    EXPECT_GE(ticks, kElectionTicks);
    EXPECT_LT(ticks, 2 * kElectionTicks);
    timeouts.push_back(ticks);
  }
  std::sort(timeouts.begin(), timeouts.end());
  EXPECT_GT(std::unique(timeouts.begin(), timeouts.end()) - timeouts.begin(), 3);
}

// Bug: a pre-vote that changes term, vote or timer disturbs a group that does well.
TEST(RaftElectionTest, PreVoteLeavesItsVoterUntouched) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 9, PreVote(8, 100)).ok());
  ASSERT_EQ(rig.Sent<VoteResponse>(2).size(), 1u);
  EXPECT_TRUE(rig.Sent<VoteResponse>(2)[0].granted);
  EXPECT_EQ(rig.sent[0].term, Term(9));
  EXPECT_EQ(rig.core.status().term, Term(0));
  EXPECT_TRUE(rig.appends.empty());
}

// Bug: a vote that is not on disk when it is asked for or given is given twice after a crash.
TEST(RaftElectionTest, CandidateAsksOnlyAfterItsOwnVoteIsDurable) {
  Rig rig(3);
  rig.core.Campaign();
  rig.Drain();
  ASSERT_TRUE(rig.Receive(2, 1, VoteResponse{.granted = true, .pre_vote = true}).ok());
  rig.Clear();
  EXPECT_EQ(rig.core.status().role, Role::kCandidate);
  EXPECT_TRUE(rig.Sent<VoteRequest>(2).empty());
  ASSERT_EQ(rig.queue.size(), 1u);
  EXPECT_EQ(rig.queue[0].append->hard_state, (HardState{.term = Term(1), .vote = MemberId(1), .commit = Index(0)}));
  rig.Sync();
  ASSERT_EQ(rig.Sent<VoteRequest>(2).size(), 1u);
  EXPECT_FALSE(rig.Sent<VoteRequest>(2)[0].pre_vote);
}

TEST(RaftElectionTest, VoteIsGivenOnlyAfterItIsDurable) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 5, Vote(4, 10)).ok());
  EXPECT_TRUE(rig.sent.empty());
  ASSERT_EQ(rig.queue.size(), 1u);
  EXPECT_EQ(rig.queue[0].append->hard_state, (HardState{.term = Term(5), .vote = MemberId(2), .commit = Index(0)}));
  rig.Sync();
  ASSERT_EQ(rig.Sent<VoteResponse>(2).size(), 1u);
  EXPECT_TRUE(rig.Sent<VoteResponse>(2)[0].granted);
}

// "Each server will vote for at most one candidate in a given term, on a first-come-first-served basis."
TEST(RaftElectionTest, OneVotePerTermAndTheSameAgain) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 5, Vote(4, 10)).ok());
  ASSERT_TRUE(rig.Receive(3, 5, Vote(4, 10)).ok());
  ASSERT_TRUE(rig.Receive(2, 5, Vote(4, 10)).ok());
  rig.Sync();
  ASSERT_EQ(rig.Sent<VoteResponse>(3).size(), 1u);
  EXPECT_FALSE(rig.Sent<VoteResponse>(3)[0].granted);
  ASSERT_EQ(rig.Sent<VoteResponse>(2).size(), 2u);
  EXPECT_TRUE(rig.Sent<VoteResponse>(2)[1].granted);
}

// Bug: stepping down within a term clears the vote; the member then votes again in it.
TEST(RaftElectionTest, StepDownWithinATermKeepsTheVote) {
  Rig rig(5);
  rig.core.Campaign();
  rig.Drain();
  for (uint64_t id : {2, 3}) {
    ASSERT_TRUE(rig.Receive(id, 1, VoteResponse{.granted = true, .pre_vote = true}).ok());
  }
  ASSERT_EQ(rig.core.status().role, Role::kCandidate);
  for (uint64_t id : {2, 3, 4}) {
    ASSERT_TRUE(rig.Receive(id, 1, VoteResponse{.granted = false, .pre_vote = false}).ok());
  }
  ASSERT_EQ(rig.core.status().role, Role::kFollower);
  rig.Sync();
  rig.Clear();
  ASSERT_TRUE(rig.Receive(5, 1, Vote(0, 0)).ok());
  rig.Sync();
  ASSERT_EQ(rig.Sent<VoteResponse>(5).size(), 1u);
  EXPECT_FALSE(rig.Sent<VoteResponse>(5)[0].granted);
}

// Raft §5.4.1; bug: comparing lengths only.
TEST(RaftElectionTest, VoteIsRefusedToALogThatIsBehind) {
  struct Case {
    const char* name;
    uint64_t term, index;
    bool granted;
  };
  const Case cases[] = {
      {"same", 3, 4, true},
      {"longer", 3, 5, true},
      {"later term, shorter", 4, 1, true},
      {"shorter", 3, 3, false},
      {"earlier term, longer", 2, 90, false},
  };
  for (const Case& c : cases) {
    SCOPED_TRACE(c.name);
    for (const bool pre_vote : {false, true}) {
      Rig rig(RigOptions(), RigState(3, {1, 1, 3, 3}));
      ASSERT_TRUE(rig.Receive(2, 7, pre_vote ? PreVote(c.term, c.index) : Vote(c.term, c.index)).ok());
      rig.Sync();
      ASSERT_EQ(rig.Sent<VoteResponse>(2).size(), 1u);
      EXPECT_EQ(rig.Sent<VoteResponse>(2)[0].granted, c.granted);
    }
  }
}

// "If a server receives a RequestVote request within the minimum election timeout of hearing from a current leader, it
// does not update its term or grant its vote" (Thesis §4.2.3).
TEST(RaftElectionTest, FollowerOfALiveLeaderIgnoresVoteRequests) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 5, Heartbeat{}).ok());
  rig.Sync();
  rig.Clear();
  rig.Tick(kElectionTicks - 1);
  ASSERT_TRUE(rig.Receive(3, 9, Vote(4, 10)).ok());
  ASSERT_TRUE(rig.Receive(3, 9, PreVote(4, 10)).ok());
  rig.Sync();
  EXPECT_TRUE(rig.sent.empty());
  EXPECT_EQ(rig.core.status().term, Term(5));

  VoteRequest transfer = Vote(4, 10);
  transfer.transfer = true;
  ASSERT_TRUE(rig.Receive(3, 9, transfer).ok());
  rig.Sync();
  EXPECT_EQ(rig.core.status().term, Term(9));
  EXPECT_EQ(rig.Sent<VoteResponse>(3).size(), 1u);
}

TEST(RaftElectionTest, FollowerOfASilentLeaderVotesAgain) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 5, Heartbeat{}).ok());
  rig.Sync();
  rig.Tick(kElectionTicks);
  ASSERT_TRUE(rig.Receive(3, 9, Vote(4, 10)).ok());
  rig.Sync();
  ASSERT_EQ(rig.Sent<VoteResponse>(3).size(), 1u);
  EXPECT_TRUE(rig.Sent<VoteResponse>(3)[0].granted);
}

// Without this, stickiness and pre-vote lock a member out that is behind or ahead in terms.
TEST(RaftElectionTest, WhoeverSpeaksInAnOldTermLearnsTheNewOne) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 9, Heartbeat{}).ok());
  rig.Sync();
  const MessageBody old[] = {Vote(1, 1), PreVote(1, 1), AppendRequest{}, Heartbeat{}};
  for (const MessageBody& body : old) {
    SCOPED_TRACE(MessageName({.from = {}, .to = {}, .term = {}, .body = body}));
    rig.Clear();
    ASSERT_TRUE(rig.Receive(3, 4, body).ok());
    ASSERT_EQ(rig.sent.size(), 1u);
    EXPECT_EQ(rig.sent[0].term, Term(9));
    EXPECT_EQ(rig.sent[0].to, MemberId(3));
  }
}

// An append that comes long after its term may find its sender leading again, with a shorter log. The answer carries
// the new term; as a refusal it would be one of this leadership's appends.
TEST(RaftElectionTest, TheAnswerToAnAppendOfAnOldTermSaysNothingOfEntries) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 9, Heartbeat{}).ok());
  rig.Sync();
  rig.Clear();
  ASSERT_TRUE(rig.Receive(2, 4, AppendRequest{.prev = {Term(4), Index(248)}, .entries = Entries(249, {4})}).ok());
  EXPECT_EQ(rig.Sent<HeartbeatResponse>(2).size(), 1u);
  EXPECT_TRUE(rig.Sent<AppendResponse>(2).empty());
}

TEST(RaftElectionTest, LeaderThatHearsOfALaterTermStepsDown) {
  Rig rig(3);
  rig.Lead();
  ASSERT_TRUE(rig.Receive(3, 7, HeartbeatResponse{}).ok());
  EXPECT_EQ(rig.core.status().role, Role::kFollower);
  EXPECT_EQ(rig.core.status().term, Term(7));
  EXPECT_EQ(rig.core.status().leader, kNobody);
}

// Bug: answers of an earlier election are counted in a later one.
TEST(RaftElectionTest, VotesOfOldTermsAreNotCounted) {
  Rig rig(RigOptions(), RigState(3, {4}));
  rig.core.Campaign();
  rig.Drain();
  ASSERT_TRUE(rig.Receive(2, 5, VoteResponse{.granted = true, .pre_vote = true}).ok());
  rig.Sync();
  ASSERT_EQ(rig.core.status().role, Role::kCandidate);
  ASSERT_TRUE(rig.Receive(2, 4, VoteResponse{.granted = true, .pre_vote = false}).ok());
  ASSERT_TRUE(rig.Receive(2, 5, VoteResponse{.granted = true, .pre_vote = true}).ok());
  EXPECT_EQ(rig.core.status().role, Role::kCandidate);
  ASSERT_TRUE(rig.Receive(2, 5, VoteResponse{.granted = true, .pre_vote = false}).ok());
  EXPECT_EQ(rig.core.status().role, Role::kLeader);
}

TEST(RaftElectionTest, SingleMemberLeadsAtOnceAndCommitsAfterItsOwnDisk) {
  Rig rig(1);
  rig.core.Campaign();
  rig.Drain();
  EXPECT_EQ(rig.core.status().role, Role::kLeader);
  ASSERT_TRUE(rig.Propose("x").ok());
  EXPECT_EQ(rig.core.status().commit, Index(0));
  EXPECT_TRUE(rig.applies.empty());
  rig.Sync();
  EXPECT_EQ(rig.core.status().commit, Index(2));
  ASSERT_FALSE(rig.applies.empty());
  EXPECT_EQ(rig.applies.back().last, Index(2));
}

TEST(RaftElectionTest, SingleMemberAlsoElectsItselfByTimeout) {
  Rig rig(1);
  rig.Tick(2 * kElectionTicks);
  EXPECT_EQ(rig.core.status().role, Role::kLeader);
}

// CheckQuorum: others may lead by now.
TEST(RaftElectionTest, LeaderWithoutAQuorumStepsDownAfterAnElectionTimeout) {
  Rig rig(5);
  rig.Lead();
  rig.Tick(kElectionTicks - 1);
  ASSERT_TRUE(rig.Receive(2, 1, HeartbeatResponse{}).ok());
  EXPECT_EQ(rig.core.status().role, Role::kLeader);
  rig.Tick();  // One of four is not a quorum.
  EXPECT_EQ(rig.core.status().role, Role::kFollower);
  EXPECT_EQ(rig.core.status().term, Term(1));
  EXPECT_EQ(rig.Propose("x").code(), absl::StatusCode::kUnavailable);
}

TEST(RaftElectionTest, LeaderThatHearsFromAQuorumStays) {
  Rig rig(5);
  rig.Lead();
  for (int i = 0; i < 5 * kElectionTicks; ++i) {
    rig.Tick();
    ASSERT_TRUE(rig.Receive(2 + i % 2, 1, HeartbeatResponse{}).ok());
  }
  EXPECT_EQ(rig.core.status().role, Role::kLeader);
}

TEST(RaftElectionTest, LeaderWhoseDiskStallsStepsDownAndDoesNotStandAgain) {
  Rig rig(3);
  rig.Lead();
  ASSERT_TRUE(rig.Propose("x").ok());
  for (int i = 0; i < kElectionTicks; ++i) {
    rig.Tick();
    rig.Receive(2, 1, HeartbeatResponse{}).IgnoreError();
  }
  EXPECT_EQ(rig.core.status().role, Role::kFollower);
  rig.Clear();
  rig.Tick(5 * kElectionTicks);
  EXPECT_TRUE(rig.Sent<VoteRequest>(2).empty());
  rig.Sync();
  rig.Tick(2 * kElectionTicks);
  EXPECT_FALSE(rig.Sent<VoteRequest>(2).empty());
}

// An election costs everybody a timeout, a transfer a round trip.
TEST(RaftElectionTest, LeaderWhoseDiskStallsHandsOverToWhoeverHasWrittenMore) {
  Rig rig(3);
  rig.Lead();
  rig.Ack(2, 1);
  rig.Ack(3, 1);
  ASSERT_TRUE(rig.Propose("x").ok());  // Never durable here.
  rig.Ack(3, 2);
  rig.Tick(kElectionTicks / 2 - 1);
  EXPECT_TRUE(rig.Sent<TimeoutNow>(3).empty());
  rig.Tick();
  EXPECT_FALSE(rig.Sent<TimeoutNow>(3).empty());
  EXPECT_TRUE(rig.Sent<TimeoutNow>(2).empty());
  EXPECT_EQ(rig.core.status().role, Role::kLeader);
  ASSERT_TRUE(rig.Receive(3, 2, VoteRequest{.last = {Term(1), Index(2)}, .pre_vote = false, .transfer = true}).ok());
  EXPECT_EQ(rig.core.status().role, Role::kFollower);
}

TEST(RaftElectionTest, LeaderHandsOverToNobodyWhoseDiskStallsLikeItsOwn) {
  Rig rig(3);
  rig.Lead();
  rig.Ack(2, 1);
  rig.Ack(3, 1);
  ASSERT_TRUE(rig.Propose("x").ok());
  for (int i = 1; i < kElectionTicks; ++i) {
    rig.Tick();
    ASSERT_TRUE(rig.Receive(2, 1, HeartbeatResponse{}).ok());
  }
  EXPECT_TRUE(rig.Sent<TimeoutNow>(2).empty());
  EXPECT_TRUE(rig.Sent<TimeoutNow>(3).empty());
  rig.Sync();  // It was only slow.
  rig.Tick();
  EXPECT_EQ(rig.core.status().role, Role::kLeader);
  ASSERT_TRUE(rig.Propose("y").ok());
}

TEST(RaftElectionTest, LearnerNeverStands) {
  InitialState initial;
  initial.membership = {.voters = {MemberId(2), MemberId(3)}, .outgoing_voters = {}, .learners = {MemberId(1)}};
  Rig rig(RigOptions(), initial);
  rig.core.Campaign();
  rig.Tick(10 * kElectionTicks);
  EXPECT_TRUE(rig.sent.empty());
}

TEST(RaftElectionTest, MessagesThatBreakARuleChangeNothing) {
  Rig rig(3);
  ASSERT_TRUE(rig.Receive(2, 5, Heartbeat{}).ok());
  rig.Sync();
  rig.Clear();
  const Message nobody{.from = kNobody, .to = MemberId(1), .term = Term(8), .body = Heartbeat{}};
  const Message misdirected{.from = MemberId(2), .to = MemberId(3), .term = Term(8), .body = Heartbeat{}};
  const Message own{.from = MemberId(1), .to = MemberId(1), .term = Term(8), .body = Heartbeat{}};
  for (const Message& message : {nobody, misdirected, own}) {
    EXPECT_EQ(rig.core.Step(message).code(), absl::StatusCode::kInvalidArgument);
  }
  for (const MessageBody& body : std::initializer_list<MessageBody>{
           VoteResponse{.granted = true}, AppendResponse{}, HeartbeatResponse{}, ReadIndexRequest{},
           ReadIndexResponse{}, ForwardProposal{}, SnapshotInstalled{}, TimeoutNow{}}) {
    SCOPED_TRACE(body.index());
    EXPECT_EQ(rig.Receive(9, 8, body).code(), absl::StatusCode::kFailedPrecondition) << "from a stranger";
  }
  std::vector<Entry> membership = Entries(1, {5});
  membership[0].type = EntryType::kMembership;
  std::vector<Entry> gap = Entries(2, {5});
  const MessageBody bad[] = {
      AppendRequest{.prev = {}, .entries = membership, .commit = Index(0), .read_round = 0},
      AppendRequest{.prev = {}, .entries = gap, .commit = Index(0), .read_round = 0},
      AppendRequest{.prev = {}, .entries = Entries(1, {9}), .commit = Index(0), .read_round = 0},
      AppendRequest{.prev = {Term(5), Index(~uint64_t{0})}, .entries = gap, .commit = Index(0), .read_round = 0},
      Vote(9, 1),
      Vote(7, ~uint64_t{0}),
  };
  for (const MessageBody& body : bad) {
    SCOPED_TRACE(body.index());
    EXPECT_EQ(rig.Receive(2, 8, body).code(), absl::StatusCode::kInvalidArgument);
  }
  EXPECT_EQ(rig.Receive(2, ~uint64_t{0}, Heartbeat{}).code(), absl::StatusCode::kInvalidArgument);
  // A second leader in one term.
  EXPECT_EQ(rig.Receive(3, 5, Heartbeat{}).code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(rig.core.status().term, Term(5));
  EXPECT_EQ(rig.core.status().leader, MemberId(2));
  EXPECT_TRUE(rig.sent.empty());
  EXPECT_TRUE(rig.appends.empty());
}

}  // namespace
}  // namespace keel::raft
