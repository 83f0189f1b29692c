// What a leader defers for idle followers, and what ends the deferral.

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "tests/raft/rig.h"

namespace keel::raft {
namespace {

// Member 1 leads in term 1.
class DeferralTest : public testing::Test {
 protected:
  using Members = std::set<uint64_t>;

  explicit DeferralTest(uint64_t members = 3) : rig_(members) { rig_.LeadAndCommit(); }

  Index Last() const { return rig_.core.status().last.index; }
  void Receive(uint64_t from, MessageBody body) { ASSERT_TRUE(rig_.Receive(from, 1, std::move(body)).ok()); }
  void Ack(uint64_t from) { Receive(from, AppendResponse{.index = Last(), .idle = !watched_.contains(from)}); }
  void EndPeriod() {
    rig_.core.DeferIdleFollowers(false);
    rig_.Drain();
  }
  // Begins a period whose trial entry the members store in this order.
  void BeginPeriod(std::initializer_list<uint64_t> order) {
    EndPeriod();
    rig_.core.DeferIdleFollowers(true);
    EXPECT_EQ(Propose().size(), order.size() - 1) << "the trial goes to every follower";
    for (const uint64_t member : order) member == 1 ? rig_.Sync() : Ack(member);
    rig_.Clear();
  }

  // Both return the followers that were sent the new entry.
  Members Propose(const std::string& command = "c") {
    rig_.Clear();
    EXPECT_TRUE(rig_.Propose(command).ok());
    return SentLastEntry();
  }
  Members Forward(uint64_t from) {
    rig_.Clear();
    Receive(from, ForwardProposal{.payloads = {Payload("c")}});
    return SentLastEntry();
  }
  void Commit(const Members& followers) {
    rig_.Sync();
    for (const uint64_t follower : followers) Ack(follower);
    EXPECT_EQ(rig_.core.status().commit, Last());
  }

  Members SentLastEntry() const {
    Members members;
    for (const Message& message : rig_.sent) {
      const auto* append = std::get_if<AppendRequest>(&message.body);
      if (append != nullptr && append->prev.index + append->entries.size() == Last())
        members.insert(message.to.value());
    }
    return members;
  }
  Members SentLastCommit() const {
    Members members;
    for (const Message& message : rig_.sent) {
      const auto* append = std::get_if<AppendRequest>(&message.body);
      const auto* notice = std::get_if<Heartbeat>(&message.body);
      if (append != nullptr && append->commit == Last()) members.insert(message.to.value());
      if (notice != nullptr && notice->commit.index == Last()) members.insert(message.to.value());
    }
    return members;
  }

  Rig rig_;
  Members watched_;
};

TEST_F(DeferralTest, NothingIsDeferredOutsideAPeriod) {
  BeginPeriod({1, 2, 3});
  EndPeriod();
  EXPECT_EQ(Propose(), (Members{2, 3}));
  Commit({2, 3});
  EXPECT_EQ(SentLastCommit(), (Members{2, 3}));
}

TEST_F(DeferralTest, EntriesGoToTheFastestQuorumOfEachPeriod) {
  BeginPeriod({1, 2, 3});
  EXPECT_EQ(Propose(), Members{2});
  Commit({2});
  BeginPeriod({3, 1, 2});
  EXPECT_EQ(Propose(), Members{3});
}

TEST_F(DeferralTest, TheEndOfThePeriodSendsTheBacklogInOneAppendAndTheCommit) {
  BeginPeriod({1, 2, 3});
  for (int i = 0; i < 5; ++i) Commit(Propose());
  EXPECT_EQ(SentLastCommit(), Members{});
  EXPECT_EQ(rig_.Sent<AppendRequest>(2).at(0).commit, Index(1));
  EndPeriod();
  EXPECT_EQ(SentLastCommit(), (Members{2, 3}));
  EXPECT_EQ(rig_.Sent<AppendRequest>(3).at(0).entries.size(), 5);
}

TEST_F(DeferralTest, AFollowerWithReadersGetsEverythingAtOnce) {
  watched_ = {3};
  BeginPeriod({1, 2, 3});
  EXPECT_EQ(Propose(), (Members{2, 3}));
  Commit({2, 3});
  EXPECT_EQ(SentLastCommit(), Members{3});
}

TEST_F(DeferralTest, ALeaderWithTheSlowestDiskDefersNoEntries) {
  BeginPeriod({2, 3, 1});
  EXPECT_EQ(Forward(2), (Members{2, 3}));
  EXPECT_EQ(Propose(), (Members{2, 3}));
}

TEST_F(DeferralTest, AFollowerThatStallsDelaysTheCommitForOnePeriod) {
  BeginPeriod({1, 2, 3});
  EXPECT_EQ(Propose(), Members{2});
  EndPeriod();
  EXPECT_EQ(SentLastEntry(), (Members{2, 3}));
  Commit({3});
  rig_.core.DeferIdleFollowers(true);
  EXPECT_EQ(Propose(), (Members{2, 3}));
  Commit({3});
  EXPECT_EQ(Propose(), Members{3});
}

TEST_F(DeferralTest, AMemberThatStalledForAPeriodIsNotCountedOnForAnElectionTimeout) {
  for (const uint64_t stalled : {1, 2}) {
    SCOPED_TRACE(stalled);
    for (int period = 0; period < 2; ++period) {
      EndPeriod();
      rig_.core.DeferIdleFollowers(true);
      Propose();
      stalled == 1 ? Ack(2) : rig_.Sync();
      Ack(3);
    }
    for (int tick = 0; tick <= kElectionTicks; ++tick) {
      BeginPeriod({1, 2, 3});
      EXPECT_EQ(Propose().contains(3), tick < kElectionTicks) << tick;
      rig_.Tick();
    }
  }
}

TEST_F(DeferralTest, AnUnreachableFollowerIsNotCountedOn) {
  BeginPeriod({1, 2, 3});
  rig_.core.OnUnreachable(MemberId(2));
  EXPECT_EQ(Forward(2), Members{3});
  EXPECT_EQ(Propose(), Members{3});
}

TEST_F(DeferralTest, AProbeCarriesTheBacklog) {
  BeginPeriod({1, 2, 3});
  rig_.core.OnUnreachable(MemberId(3));
  EXPECT_EQ(Propose(), Members{2});
  Receive(3, HeartbeatResponse{});
  EXPECT_EQ(SentLastEntry(), (Members{2, 3}));
}

TEST_F(DeferralTest, AFollowerWithAFullDiskIsNotCountedOn) {
  BeginPeriod({1, 2, 3});
  Receive(2, HeartbeatResponse{.room = Room::kNone});
  EXPECT_TRUE(Propose().contains(3));
}

TEST_F(DeferralTest, AForwardedProposalIsCommittedWithItsOwnFollower) {
  BeginPeriod({1, 2, 3});
  for (const uint64_t proposer : {3, 2, 3, 3}) {
    EXPECT_EQ(Forward(proposer), Members{proposer});
    Commit({proposer});
    EXPECT_EQ(SentLastCommit(), Members{proposer});
  }
}

TEST_F(DeferralTest, AForwardingFollowerAppliesEarlierEntriesTogetherWithItsOwn) {
  BeginPeriod({1, 2, 3});
  Commit(Propose());
  Forward(2);
  EXPECT_EQ(rig_.Sent<AppendRequest>(2).at(0).commit, Index(1));
}

TEST_F(DeferralTest, OtherProposalsDoNotWaitForASlowFollowerThatForwards) {
  BeginPeriod({1, 2, 3});
  EXPECT_EQ(Forward(3), Members{3});
  EXPECT_EQ(Propose(), Members{2});
  EXPECT_EQ(Forward(3), (Members{2, 3}));
}

TEST_F(DeferralTest, TheFirstOfTwoForwardedProposalsDoesNotWaitForTheSecond) {
  BeginPeriod({1, 2, 3});
  Forward(2);
  const Index first = Last();
  Forward(2);
  rig_.Sync();
  Receive(2, AppendResponse{.index = first, .idle = true});
  EXPECT_EQ(rig_.Sent<Heartbeat>(2).at(0).commit.index, first);
}

TEST_F(DeferralTest, ALinearizableReadGetsItsEntriesAndTheirCommitAtOnce) {
  BeginPeriod({1, 2, 3});
  Commit(Propose());
  for (const uint64_t reader : {2, 3}) {
    rig_.Clear();
    Receive(reader, ReadIndexRequest{.id = ReadId(1)});
    EXPECT_EQ(SentLastCommit(), Members{reader});
  }
}

TEST_F(DeferralTest, TheBacklogIsBoundedInEntriesAndBytes) {
  BeginPeriod({1, 2, 3});
  for (int i = 0; i < 32; ++i) {
    ASSERT_EQ(Propose(), Members{2}) << i;
    Commit({2});
  }
  EXPECT_EQ(Propose(), (Members{2, 3}));
  const std::string large(40 << 10, 'v');
  EXPECT_EQ(Propose(large), Members{2});
  EXPECT_EQ(Propose(large), (Members{2, 3}));
}

TEST_F(DeferralTest, MembershipChangesAndLearnersAreNotDeferred) {
  BeginPeriod({1, 2, 3});
  ASSERT_TRUE(rig_.Change({.add_learners = Ids({4})}).ok());
  EXPECT_EQ(SentLastEntry(), (Members{2, 3, 4}));
  Commit({2, 3, 4});
  EXPECT_EQ(SentLastCommit(), (Members{2, 3, 4}));
  EXPECT_EQ(Propose(), (Members{2, 4}));
}

TEST_F(DeferralTest, ATransferBringsItsTargetUpToDate) {
  BeginPeriod({1, 2, 3});
  Commit(Propose());
  ASSERT_TRUE(rig_.core.TransferLeadership(MemberId(3)).ok());
  rig_.Drain();
  EXPECT_EQ(SentLastEntry(), (Members{2, 3}));
}

TEST_F(DeferralTest, DeferredEntriesAreKeptInTheLogButNotAwaited) {
  BeginPeriod({1, 2, 3});
  Propose();
  EXPECT_TRUE(rig_.core.AwaitsFollowers());
  Commit({2});
  EXPECT_FALSE(rig_.core.AwaitsFollowers());
  EXPECT_EQ(rig_.core.ReplicatedEverywhere(), Last() - 1);
  EndPeriod();
  EXPECT_TRUE(rig_.core.AwaitsFollowers());
}

TEST_F(DeferralTest, ForwardedProposalsBringBothFollowersUpToDateWithinAPeriod) {
  BeginPeriod({1, 2, 3});
  Commit(Forward(2));
  EXPECT_EQ(rig_.core.CommittedEverywhere(), Index(1)) << "member 3 has the trial, but not its commit";
  Commit(Forward(3));
  EXPECT_EQ(rig_.core.CommittedEverywhere(), Last() - 1);
}

TEST_F(DeferralTest, AnEntryIsNotCommittedEverywhereWhileAnyDiskLacksIt) {
  BeginPeriod({1, 2, 3});
  Commit(Propose());
  EndPeriod();
  EXPECT_EQ(rig_.core.CommittedEverywhere(), Last() - 1) << "member 3 has not acknowledged";
  Propose();
  Ack(2);
  Ack(3);
  EXPECT_EQ(rig_.core.CommittedEverywhere(), Last() - 1) << "the leader has not synced";
  rig_.Sync();
  EXPECT_EQ(rig_.core.CommittedEverywhere(), Last());
}

class DeferralOfFiveTest : public DeferralTest {
 protected:
  DeferralOfFiveTest() : DeferralTest(5) { BeginPeriod({4, 1, 2, 3, 5}); }
};

TEST_F(DeferralOfFiveTest, AForwardedProposalAlsoGoesToTheFastestQuorum) {
  EXPECT_EQ(Forward(5), (Members{2, 4, 5}));
  EXPECT_EQ(Propose(), (Members{2, 4}));
}

TEST_F(DeferralOfFiveTest, AReadGetsItsEntriesOnceAQuorumHasConfirmedIt) {
  Commit(Propose());
  Receive(5, ReadIndexRequest{.id = ReadId(1)});
  const uint64_t round = rig_.Sent<Heartbeat>(2).at(0).read_round;
  rig_.Clear();
  for (const uint64_t from : {2, 4}) Receive(from, HeartbeatResponse{.read_round = round});
  EXPECT_EQ(SentLastCommit(), Members{5});
}

// Member 2 leads. Returns what the acknowledgement of one more entry says.
bool AcknowledgesAsIdle(Rig& rig) {
  const EntryId last = rig.core.status().last;
  rig.Clear();
  EXPECT_TRUE(rig.Receive(2, 1, AppendRequest{.prev = last, .entries = Entries(last.index.value() + 1, {1})}).ok());
  rig.Sync();
  return rig.Sent<AppendResponse>(2).at(0).idle;
}

TEST(IdleFollowerTest, AcknowledgementsSayWhetherTheFollowerIsIdle) {
  Rig rig(3);
  EXPECT_FALSE(AcknowledgesAsIdle(rig));
  for (const bool is_idle : {true, false}) {
    rig.core.SetIdle(is_idle);
    EXPECT_EQ(AcknowledgesAsIdle(rig), is_idle);
  }
}

TEST(IdleFollowerTest, AFollowerThatFeedsAnObserverIsNotIdle) {
  InitialState initial = RigState(3);
  initial.membership.observers = Ids({4});
  Rig rig(RigOptions(), initial);
  rig.core.SetIdle(true);
  EXPECT_TRUE(AcknowledgesAsIdle(rig));
  ASSERT_TRUE(rig.Receive(4, 1, FeedRequest{.kind = FeedRequest::Kind::kEntries, .epoch = 1}).ok());
  EXPECT_FALSE(AcknowledgesAsIdle(rig));
}

}  // namespace
}  // namespace keel::raft
