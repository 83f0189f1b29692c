// Tests observers, which count for no quorum. Each gets committed entries from a member of its choice, its "feeder".

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "raft/core.h"
#include "raft/divergence.h"
#include "raft/feed_window.h"
#include "raft/wire.h"
#include "tests/unit/raft/rig.h"

namespace keel::raft {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using RequestKind = FeedRequest::Kind;

FeedRequest Subscription(uint64_t commit, uint64_t epoch = 7) {
  return {.kind = RequestKind::kEntries, .epoch = epoch, .commit = Index(commit), .durable = Index(commit)};
}

size_t FedEntries(const Rig& rig, uint64_t observer) {
  size_t entries = 0;
  for (const Feed& feed : rig.Sent<Feed>(observer)) entries += feed.entries.size();
  return entries;
}

InitialState VotersAndObserver4() {
  InitialState initial = RigState(3);
  initial.membership.observers = Ids({4});
  return initial;
}

// Member 1 follows leader 2 in term 1. It has entries 1 to 3, and its commit index is 2.
class RaftFeederTest : public ::testing::Test {
 protected:
  void Follow(const CoreOptions& options = RigOptions()) {
    rig_.emplace(options, VotersAndObserver4());
    ASSERT_TRUE(rig_->Receive(2, 1, AppendRequest{.entries = Entries(1, {1, 1, 1}), .commit = Index(2)}).ok());
    rig_->Sync();
    rig_->Apply();
    rig_->Clear();
  }
  void CommitThird() { ASSERT_TRUE(rig_->Receive(2, 1, Heartbeat{.commit = {Term(1), Index(3)}}).ok()); }

  std::optional<Rig> rig_;
};

TEST_F(RaftFeederTest, SendsOnlyWhatIsCommitted) {
  Follow();
  ASSERT_TRUE(rig_->Receive(4, 0, Subscription(0)).ok());
  EXPECT_EQ(FedEntries(*rig_, 4), 2u);
  EXPECT_EQ(rig_->Sent<Feed>(4).back().leader, MemberId(2));
  CommitThird();
  EXPECT_EQ(FedEntries(*rig_, 4), 3u);
}

TEST_F(RaftFeederTest, WaitsForASlowObserverAndForgetsASilentOne) {
  CoreOptions options = RigOptions();
  options.inflight_messages_max = 1;
  Follow(options);
  ASSERT_TRUE(rig_->Receive(4, 1, Subscription(0)).ok());
  CommitThird();
  EXPECT_EQ(FedEntries(*rig_, 4), 2u);
  ASSERT_TRUE(rig_->Receive(4, 1, Subscription(2)).ok());
  EXPECT_EQ(FedEntries(*rig_, 4), 3u);
  rig_->Tick(2 * kElectionTicks);
  EXPECT_THAT(rig_->core.fed_observers(), IsEmpty());
}

TEST_F(RaftFeederTest, ANewEpochRestartsTheFeedAndALateRequestDoesNot) {
  Follow();
  ASSERT_TRUE(rig_->Receive(4, 1, Subscription(0, 7)).ok());
  ASSERT_TRUE(rig_->Receive(4, 1, Subscription(1, 8)).ok());
  EXPECT_EQ(FedEntries(*rig_, 4), 3u);
  ASSERT_TRUE(rig_->Receive(4, 1, Subscription(0, 7)).ok());
  EXPECT_EQ(FedEntries(*rig_, 4), 3u);
}

TEST(RaftFeedWindowTest, ARestartHalvesTheWindowAndAcknowledgementsWidenIt) {
  CoreOptions options = RigOptions();
  options.inflight_messages_max = 100;
  FeedWindow window;
  const auto send_all = [&] {
    int messages = 0;
    for (; window.CanSend(options, 0); ++messages) window.OnSent(window.next(), 1);
    return messages;
  };
  uint64_t epoch = 7;
  for (const int expected : {100, 50, 25, 16, 16}) {
    window.OnRequest(Subscription(0, ++epoch), 0);
    EXPECT_EQ(send_all(), expected) << "epoch " << epoch;
  }
  window.OnRequest(Subscription(10, epoch), 0);
  EXPECT_EQ(send_all(), 20) << "ten places are free, and ten are added";
}

TEST_F(RaftFeederTest, SendsASnapshotWhenItsLogIsTooShort) {
  Follow();
  rig_->core.OnLogTruncated(Index(2));
  ASSERT_TRUE(rig_->Receive(4, 1, Subscription(0)).ok());
  rig_->Tick();
  ASSERT_EQ(rig_->snapshots.size(), 1u);
  EXPECT_EQ(rig_->snapshots[0].term, kFeederTerm);
  rig_->core.OnSnapshotSent(MemberId(4), absl::OkStatus(), {Term(1), Index(2)});
  CommitThird();
  EXPECT_EQ(FedEntries(*rig_, 4), 1u);
}

TEST_F(RaftFeederTest, SaysWhenItHasLostItsLeader) {
  Follow();
  ASSERT_TRUE(rig_->Receive(4, 1, Subscription(2)).ok());
  rig_->core.OnPeerDied(MemberId(2));
  rig_->Drain();
  EXPECT_EQ(rig_->Sent<Feed>(4).back().leader, kNobody);
}

TEST(RaftObservedLeaderTest, SendsAnObserverOneOfferPerElectionTimeoutAndNothingElse) {
  Rig rig(RigOptions(), VotersAndObserver4());
  rig.LeadAndCommit();
  for (uint64_t index = 2; index < 2 + kElectionTicks; ++index) {
    ASSERT_TRUE(rig.Propose("x").ok());
    rig.Sync();
    rig.Ack(2, index);
    rig.Tick();
  }
  EXPECT_EQ(std::ranges::count(rig.sent, MemberId(4), &Message::to), 1);
  EXPECT_EQ(FedEntries(rig, 4), 0u);
  EXPECT_EQ(rig.core.followers().size(), 2u);
}

TEST(RaftObservedLeaderTest, TakesReadsAndProposalsOfAnObserverAndNothingThatCounts) {
  Rig rig(RigOptions(), VotersAndObserver4());
  rig.LeadAndCommit();
  ASSERT_TRUE(rig.Receive(4, 1, ForwardProposal{.payloads = {Payload("x")}}).ok());
  ASSERT_TRUE(rig.Receive(4, 1, ReadIndexRequest{.id = ReadId(5)}).ok());
  rig.Sync();
  EXPECT_THAT(rig.Receive(4, 1, AppendResponse{.index = Index(2), .read_round = 1}).message(), HasSubstr("observer"));
  ASSERT_TRUE(rig.Receive(4, 9, Subscription(0)).ok());
  EXPECT_EQ(rig.core.status().commit, Index(1));
  EXPECT_EQ(rig.core.status().role, Role::kLeader) << "deposed by the term of an observer";
  rig.Ack(2, 2, 1);
  EXPECT_EQ(rig.core.status().commit, Index(2));
  EXPECT_EQ(rig.Sent<ReadIndexResponse>(4).size(), 1u);
}

TEST(RaftObservedLeaderTest, PromotesThroughALearnerOnly) {
  Rig rig(RigOptions(), VotersAndObserver4());
  rig.LeadAndCommit();
  EXPECT_EQ(rig.core.TransferLeadership(MemberId(4)).message(), kTargetIsObserver);
  EXPECT_EQ(rig.Change({.add_voters = Ids({4})}).message(), kObserverIsNoLearner);
  EXPECT_EQ(rig.Change({.add_observers = Ids({2})}).message(), kObserverIsNotNew);
  ASSERT_TRUE(rig.Change({.add_learners = Ids({4})}).ok());
  EXPECT_EQ(rig.core.status().membership, (Membership{.voters = Ids({1, 2, 3}), .learners = Ids({4})}));
  EXPECT_THAT(rig.Sent<AppendRequest>(4), ::testing::Not(IsEmpty()));
}

// Members 1 and 5 are observers, and members 2, 3 and 4 are voters. Member 2 leads in term 1.
class RaftObserverTest : public ::testing::Test {
 protected:
  static InitialState Initial() {
    InitialState initial;
    initial.membership = {.voters = Ids({2, 3, 4}), .observers = Ids({1, 5})};
    return initial;
  }
  MemberId feeder() const { return rig_.core.status().feeder; }
  // Runs `ticks` ticks, and delivers each member's message in `says` on every one. The message from the observer's
  // current source (its feeder) is stamped with the epoch that the observer has requested.
  void Run(int ticks, const std::map<uint64_t, Feed>& says) {
    while (ticks-- > 0) {
      for (auto [from, feed] : says) {
        if (MemberId(from) == feeder()) feed.epoch = Epoch();
        ASSERT_TRUE(rig_.Receive(from, 1, std::move(feed)).ok());
      }
      rig_.Tick();
      rig_.Sync();
    }
  }
  uint64_t Epoch() const { return rig_.Sent<FeedRequest>(feeder().value()).back().epoch; }
  absl::Status Take(uint64_t prev, std::initializer_list<uint64_t> terms, uint64_t term = 1) {
    return rig_.Receive(feeder().value(), term,
                        Feed{.leader = MemberId(2),
                             .commit = Index(prev + terms.size()),
                             .epoch = Epoch(),
                             .prev = Index(prev),
                             .entries = Entries(prev + 1, terms)});
  }
  void BeFedBy3() {
    Run(5, {{3, able_}});
    ASSERT_EQ(feeder(), MemberId(3));
    ASSERT_TRUE(Take(0, {1}).ok());
    rig_.Sync();
  }

  const Feed able_{.leader = MemberId(2), .commit = Index(1)};
  Rig rig_{RigOptions(), Initial()};
};

TEST_F(RaftObserverTest, PrefersANearFollowerToAFarOneAndToTheLeader) {
  rig_.core.SetFeederHints({{.id = MemberId(2), .round_trip_us = 100},
                            {.id = MemberId(3), .round_trip_us = 80'000},
                            {.id = MemberId(4), .round_trip_us = 20'000}});
  Run(1, {{2, able_}});
  Run(5, {{2, able_}, {3, able_}, {4, able_}});
  EXPECT_EQ(feeder(), MemberId(4));
  EXPECT_EQ(rig_.core.status().leader, MemberId(2));
}

TEST_F(RaftObserverTest, AppliesWhatItIsFedAndAsksTheLeaderForTheRest) {
  BeFedBy3();
  ASSERT_EQ(rig_.applies.size(), 1u);
  ASSERT_TRUE(rig_.Propose("x").ok());
  rig_.core.ReadIndex(ReadId(1));
  rig_.Drain();
  EXPECT_EQ(rig_.Sent<ForwardProposal>(2).size(), 1u);
  EXPECT_EQ(rig_.Sent<ReadIndexRequest>(2).size(), 1u);
}

TEST_F(RaftObserverTest, RestartsTheFeedAfterAGap) {
  BeFedBy3();
  const uint64_t epoch = Epoch();
  ASSERT_TRUE(Take(2, {1}).ok());
  EXPECT_EQ(rig_.core.status().last.index, Index(1));
  EXPECT_EQ(Epoch(), epoch + 1);
  EXPECT_EQ(rig_.Sent<FeedRequest>(3).back().commit, Index(1));
}

TEST_F(RaftObserverTest, RefusesEntriesThatCannotBe) {
  BeFedBy3();
  EXPECT_THAT(Take(0, {2}, 2).message(), HasSubstr("contradicts committed entries"));
  EXPECT_THAT(Take(1, {2}, 1).message(), HasSubstr("later term"));
  const Feed uncommitted{.leader = MemberId(2), .commit = Index(1), .prev = Index(1), .entries = Entries(2, {1})};
  EXPECT_THAT(rig_.Receive(3, 1, uncommitted).message(), HasSubstr("not committed"));
  EXPECT_EQ(rig_.core.status().last.index, Index(1));
}

TEST_F(RaftObserverTest, TakesNothingOnTopOfEntriesThatTheClusterHasLost) {
  BeFedBy3();
  const Feed forked{.leader = MemberId(2),
                    .commit = Index(2),
                    .epoch = Epoch(),
                    .prev = Index(1),
                    .entries = Entries(2, {2}),
                    .prev_term = Term(2)};
  EXPECT_NE(rig_.Receive(4, 2, forked), DivergedError());
  EXPECT_EQ(rig_.Receive(3, 2, forked), DivergedError());
  EXPECT_EQ(rig_.core.status().last.index, Index(1));
}

TEST_F(RaftObserverTest, LeavesAFeederThatDiesAtOnce) {
  BeFedBy3();
  Run(1, {{3, able_}, {2, able_}});
  rig_.core.OnPeerDied(MemberId(3));
  EXPECT_EQ(feeder(), MemberId(2));
}

TEST_F(RaftObserverTest, LeavesAFeederThatIsSilent) {
  BeFedBy3();
  Run(kElectionTicks + 1, {{2, able_}});
  EXPECT_EQ(feeder(), MemberId(2));
  EXPECT_THAT(rig_.core.status().feeder_reason, HasSubstr("does not answer"));
}

TEST_F(RaftObserverTest, LeavesAFeederThatHearsNoLeader) {
  BeFedBy3();
  Run(kElectionTicks + 1, {{2, able_}, {3, Feed{.commit = Index(1)}}});
  EXPECT_EQ(feeder(), MemberId(2));
  EXPECT_THAT(rig_.core.status().feeder_reason, HasSubstr("no leader"));
}

TEST_F(RaftObserverTest, LeavesAFeederThatLags) {
  BeFedBy3();
  Run(4 * kElectionTicks, {{2, Feed{.leader = MemberId(2), .commit = Index(50)}}, {3, able_}});
  EXPECT_EQ(feeder(), MemberId(2));
  EXPECT_THAT(rig_.core.status().feeder_reason, HasSubstr("lags"));
}

TEST_F(RaftObserverTest, GoesToTheConfiguredFeederUnlessThatClosesALoop) {
  BeFedBy3();
  rig_.core.SetFeederHints({{.id = MemberId(5), .preference = 1}});
  Feed from_5 = able_;
  from_5.path = Ids({5});
  Run(2, {{3, able_}, {5, from_5}});
  EXPECT_EQ(feeder(), MemberId(5));
  from_5.path = Ids({1, 5});
  Run(20 * kElectionTicks, {{3, able_}, {5, from_5}});
  EXPECT_EQ(feeder(), MemberId(3));
  EXPECT_EQ(rig_.core.status().feed_loop, MemberId(5));
}

TEST_F(RaftObserverTest, ForgetsTheLeaderButNeitherStandsNorVotes) {
  BeFedBy3();
  rig_.Tick(5 * kElectionTicks);
  EXPECT_EQ(rig_.core.status().leader, kNobody);
  const absl::Status refused = rig_.Receive(3, 2, VoteRequest{.last = {Term(1), Index(9)}});
  EXPECT_THAT(refused.message(), HasSubstr("is an observer, which neither votes nor leads"));
  EXPECT_TRUE(absl::IsPermissionDenied(rig_.Receive(2, 1, TimeoutNow{})));
  ASSERT_TRUE(rig_.Receive(3, 7, Feed{}).ok());
  rig_.Sync();
  EXPECT_EQ(rig_.core.status().term, Term(1)) << "adopted a term that nobody leads";
  EXPECT_THAT(rig_.Sent<VoteRequest>(3), IsEmpty());
  EXPECT_THAT(rig_.Sent<VoteResponse>(3), IsEmpty());
}

TEST_F(RaftObserverTest, InstallsAFeedersSnapshotWithoutTakingItForTheLeader) {
  BeFedBy3();
  const SnapshotMeta meta{.last = {Term(1), Index(40)}, .membership = Initial().membership};
  ASSERT_TRUE(rig_.core.OfferSnapshot(MemberId(3), kFeederTerm, meta));
  rig_.Drain();
  rig_.core.OnSnapshotInstalled(meta);
  rig_.Sync();
  EXPECT_EQ(rig_.core.status().leader, MemberId(2));
  EXPECT_EQ(rig_.Sent<FeedRequest>(3).back().commit, Index(40));
  EXPECT_THAT(rig_.Sent<SnapshotInstalled>(2), IsEmpty());
}

TEST_F(RaftObserverTest, WithAFullDiskItPausesTheFeed) {
  BeFedBy3();
  rig_.core.SetRoom(Room::kNone);
  ASSERT_TRUE(Take(1, {1}).ok());
  rig_.Tick();
  EXPECT_EQ(rig_.core.status().last.index, Index(1));
  EXPECT_EQ(rig_.core.status().need, Need::kSpared);
  EXPECT_EQ(rig_.Sent<FeedRequest>(3).back().kind, RequestKind::kPause);
}

TEST(RaftFeedWireTest, RefusesARequestOfAnUnknownKind) {
  raftpb::Message wire;
  wire.mutable_feed_request()->set_kind(static_cast<raftpb::FeedRequest::Kind>(9));
  EXPECT_FALSE(DecodeMessage(std::move(wire)).ok());
}

}  // namespace
}  // namespace keel::raft
