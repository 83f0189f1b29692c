#include "raft/proposal_gate.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "raft/applied_waiters.h"
#include "raft/driver.h"

namespace keel::raft {
namespace {

// Member 1 of three, elected, with its no-op stored everywhere. The test is its disk, network and clock.
class ProposalGateTest : public testing::Test, Driver::Host, Transport, StableStore, StateMachine {
 protected:
  ProposalGateTest() : driver_(Options(), Initial(), {this, this, this, this, &waiters_}) {
    driver_.Inject([](Core& core) { core.Campaign(); }, now_);
    Receive(2, VoteResponse{.granted = true, .pre_vote = true});
    Sync();
    Receive(2, VoteResponse{.granted = true});
    driver_.GateProposals(true);
    CompleteRound();
  }

  void Turn(Inbox inbox = {}) { driver_.Turn(&inbox, now_, /*tick=*/false); }
  void Wait(absl::Duration time) {
    now_ += time;
    Turn();
  }
  void Receive(uint64_t from, MessageBody body, uint64_t term = 1) {
    Turn({.messages = {{.from = MemberId(from), .to = MemberId(1), .term = Term(term), .body = std::move(body)}}});
  }
  void Propose(size_t bytes = 1) {
    Turn({.proposals = {{.payload = Payload(std::string(bytes, 'x')), .deadline = absl::InfiniteFuture()}}});
  }
  void Forward() { Receive(2, ForwardProposal{.payloads = {Payload("forwarded")}}); }
  void Sync() { Turn({.appends_done = std::exchange(appends_, 0), .appended = ticket_}); }
  void Acknowledge(uint64_t from, uint64_t index) { Receive(from, AppendResponse{.index = Index(index)}); }
  void CompleteRound() {
    const uint64_t index = last();
    Sync();
    Acknowledge(2, index);
    Acknowledge(3, index);
  }
  // Starts a trial of the commit delay, commits entries 3 and 4 as one round, and turns the gate off.
  void StartCommitDelay() {
    Propose();
    CompleteRound();
    Wait(CommitDelay::kInterval);
    Receive(2, ForwardProposal{.payloads = {Payload("a"), Payload("b")}});
    CompleteRound();
    driver_.GateProposals(false);
    ASSERT_EQ(driver_.missing_proposals(), 2u);
  }
  uint64_t last() const { return driver_.status().last.index.value(); }

  absl::Time now_ = absl::UnixEpoch();
  std::vector<Message> sent_;
  size_t appends_ = 0;
  std::optional<AppendTicket> ticket_;
  AppliedWaiters waiters_{Index(0)};
  Driver driver_;

 private:
  static NodeOptions Options() {
    NodeOptions options;
    options.core.id = MemberId(1);
    return options;
  }
  static InitialState Initial() {
    InitialState initial;
    initial.membership.voters = {MemberId(1), MemberId(2), MemberId(3)};
    return initial;
  }

  void QueueLogJob(LogJob job) override {
    ++appends_;
    LogAppend& append = std::get<LogAppend>(job);
    if (append.ticket) ticket_ = append.ticket;
    Send(std::move(append.after));
  }
  void QueueApplyJob(ApplyJob /*job*/) override {}
  void QueueFetch(const FetchWork& /*work*/) override { ADD_FAILURE(); }
  void OnRefused(const absl::Status& why) override { ADD_FAILURE() << why; }
  void Send(std::vector<Message> messages) override { sent_.insert(sent_.end(), messages.begin(), messages.end()); }
  void SendSnapshot(MemberId /*follower*/, Term /*term*/) override { ADD_FAILURE(); }

  // Only jobs would call these, and no job is run.
  static absl::Status Unused() { return absl::UnimplementedError("no job is run"); }
  absl::Status Append(const StableBatch& /*batch*/) override { return Unused(); }
  absl::StatusOr<std::vector<Entry>> Read(Index /*first*/, Index /*last*/, size_t /*bytes*/) const override {
    return Unused();
  }
  absl::Status TruncatePrefix(Index /*through*/) override { return Unused(); }
  absl::Status ResetTo(EntryId /*last*/) override { return Unused(); }
  absl::Status Apply(std::span<const Entry> /*entries*/) override { return Unused(); }
  absl::Status Install(const SnapshotMeta& /*meta*/) override { return Unused(); }
  uint64_t BytesAfter(Index /*index*/) const override { return 0; }
  Index DurableApplied() const override { return Index(0); }
  void OnLeadership(Role /*role*/, Term /*term*/, MemberId /*leader*/) override {}
};

TEST_F(ProposalGateTest, ProposalsWaitForTheRoundBeforeAndLeaveInOneAppend) {
  Propose();
  ASSERT_EQ(last(), 2u);
  Propose();
  Forward();
  Sync();
  Wait(absl::Milliseconds(1));
  Acknowledge(2, 2);
  EXPECT_EQ(driver_.status().commit, Index(2));
  EXPECT_EQ(last(), 2u);
  sent_.clear();
  Acknowledge(3, 2);
  EXPECT_EQ(last(), 4u);
  ASSERT_EQ(sent_.size(), 2u);
  for (const Message& message : sent_) {
    EXPECT_EQ(std::get<AppendRequest>(message.body).entries.size(), 2u);
    EXPECT_EQ(std::get<AppendRequest>(message.body).commit, Index(2));
  }
}

TEST_F(ProposalGateTest, ASlowFollowerDelaysOneRoundByAsLongAsItsCommitTook) {
  Propose();
  Propose();
  Sync();
  Wait(absl::Milliseconds(1));
  Acknowledge(2, 2);
  EXPECT_EQ(driver_.gate_closed_until(), now_ + absl::Milliseconds(1));
  Wait(absl::Microseconds(999));
  EXPECT_EQ(last(), 2u);
  Wait(absl::Microseconds(1));
  ASSERT_EQ(last(), 3u);

  Propose();
  Sync();
  Wait(absl::Milliseconds(1));
  EXPECT_EQ(last(), 3u);
  Acknowledge(2, 3);
  EXPECT_EQ(last(), 4u);
}

TEST_F(ProposalGateTest, TheLeadersOwnSlowDiskCountsAsASlowMember) {
  Propose();
  Propose();
  Wait(absl::Milliseconds(1));
  Acknowledge(2, 2);
  Acknowledge(3, 2);
  EXPECT_EQ(last(), 2u);
  Wait(absl::Milliseconds(1));
  EXPECT_EQ(last(), 3u);
}

TEST_F(ProposalGateTest, ADistantQuorumDelaysOneRoundAndNoMoreUntilItHasCaughtUp) {
  Propose();
  Propose();
  EXPECT_EQ(driver_.gate_closed_until(), now_ + ProposalGate::kHoldMax);
  Wait(ProposalGate::kHoldMax);
  EXPECT_EQ(last(), 3u);
  Propose();
  Forward();
  EXPECT_EQ(last(), 5u);

  CompleteRound();
  Propose();
  Propose();
  EXPECT_EQ(last(), 6u);
}

TEST_F(ProposalGateTest, ALargeBatchPassesAClosedGate) {
  Propose();
  Propose(200u << 10);
  EXPECT_EQ(last(), 2u);
  Propose(200u << 10);
  EXPECT_EQ(last(), 4u);
}

TEST_F(ProposalGateTest, TurningTheGateOffReleasesWhatWaits) {
  Propose();
  Propose();
  Forward();
  driver_.GateProposals(false);
  Turn();
  EXPECT_EQ(last(), 4u);
  EXPECT_FALSE(driver_.gate_closed_until().has_value());
}

TEST_F(ProposalGateTest, AGateThatIsTurnedOnAgainForgetsItsLastRound) {
  Propose();
  driver_.GateProposals(false);
  CompleteRound();
  Propose();
  driver_.GateProposals(true);
  Turn();
  Propose();
  EXPECT_EQ(last(), 3u);
}

TEST_F(ProposalGateTest, ADeposedLeaderForwardsWhatWaited) {
  Propose();
  Propose();
  Forward();
  sent_.clear();
  Receive(3, Heartbeat{}, /*term=*/2);
  EXPECT_FALSE(driver_.gate_closed_until().has_value());
  size_t forwarded = 0;
  for (const Message& message : sent_) {
    const auto* proposal = std::get_if<ForwardProposal>(&message.body);
    if (proposal != nullptr && message.to == MemberId(3)) forwarded += proposal->payloads.size();
  }
  EXPECT_EQ(forwarded, 2u);
}

TEST_F(ProposalGateTest, TheCommitDelayAwaitsOwnAndForwardedProposals) {
  StartCommitDelay();
  for (const uint64_t before : {4, 6}) {
    Forward();
    EXPECT_EQ(last(), before);
    EXPECT_EQ(driver_.missing_proposals(), 1u);
    Propose();
    EXPECT_EQ(last(), before + 2);
    CompleteRound();
  }
  Propose();
  EXPECT_EQ(driver_.gate_closed_until(), now_ + CommitDelay::kWaitMax);
  Wait(CommitDelay::kWaitMax);
  EXPECT_EQ(last(), 9u);
}

TEST_F(ProposalGateTest, ALargeProposalPassesTheCommitDelay) {
  StartCommitDelay();
  Propose(300u << 10);
  EXPECT_EQ(last(), 5u);
}

TEST_F(ProposalGateTest, TheCommitDelayEndsWithTheLeadership) {
  StartCommitDelay();
  Propose();
  Receive(3, Heartbeat{}, /*term=*/2);
  EXPECT_FALSE(driver_.delays_commits());
  EXPECT_EQ(driver_.waiting_proposals(), 0u);
}

TEST_F(ProposalGateTest, AFailedMemberAsksForNoTurn) {
  Propose();
  ASSERT_TRUE(driver_.gate_closed_until().has_value());
  Inbox inbox;
  driver_.TurnAfterFailure(&inbox, now_, /*tick=*/false);
  EXPECT_FALSE(driver_.gate_closed_until().has_value());
}

}  // namespace
}  // namespace keel::raft
