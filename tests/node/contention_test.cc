// Which thread takes a node's turns, writes its log and applies its entries, by the load and the processors to spare.

#include <gtest/gtest.h>
#include <pthread.h>

#include <atomic>
#include <thread>

#include "base/check.h"
#include "raft/deferral_schedule.h"
#include "raft/proposal_gate.h"
#include "tests/node/cluster.h"
#include "tests/node/manual_event_loop.h"

namespace keel::raft {
namespace {

// Member 1 of three. The test is its clock and state machine, and the test's thread is its reader of peers' messages.
class ContentionTest : public testing::Test, Clock, Transport, StateMachine {
 protected:
  // Longer than any wait of a test, so that only Tick() causes one.
  static constexpr absl::Duration kTick = absl::Hours(1);

  void Start(bool is_contended) {
    auto log = storage::RaftLog::Open({.dir = dir_.path() + "/log", .segment_bytes = 1 << 20});
    KEEL_CHECK_OK(log);
    log_ = std::make_unique<TestStore>(*std::move(log), &happenings_);
    NodeOptions options{.tick = kTick, .is_cpu_contended = [this, is_contended] {
                          was_asked_ = true;
                          return is_contended;
                        }};
    options.core.id = MemberId(1);
    InitialState initial;
    initial.membership.voters = {MemberId(1), MemberId(2), MemberId(3)};
    auto node = Node::Start(options, initial, log_.get(), this, this, this,
                            [](const absl::Status& why) { ADD_FAILURE() << why; });
    KEEL_CHECK_OK(node);
    node_ = *std::move(node);
  }

  // With enough other messages to count as load.
  void Receive(MessageBody body, uint64_t from = 2) {
    Message message{.from = MemberId(from), .to = MemberId(1), .term = term_, .body = HeartbeatResponse{}};
    std::vector<Message> messages(3, message);
    messages.back().body = std::move(body);
    node_->Deliver(std::move(messages));
  }
  void Advance(absl::Duration time) { now_ns_ += absl::ToInt64Nanoseconds(time); }
  void Tick() {
    Advance(kTick);
    // A turn that has read the clock already may take a message without ticking, so one message is not enough.
    const absl::Time deadline = Clock::Real().Now() + absl::Minutes(1);
    while (!was_asked_) {
      KEEL_CHECK(Clock::Real().Now() < deadline) << "the node did not tick";
      Receive(HeartbeatResponse{});
      std::this_thread::yield();
    }
  }
  bool AwaitAtLeast(const std::atomic<uint64_t>& index, uint64_t wanted) {
    return happenings_.WaitUntil([&] { return index >= wanted; });
  }

  // Replicates and commits entries as the leader would. True unless the apply thread applied them.
  bool ProducerApplies(int count, const std::string& command = "quick") {
    AppendRequest append{.prev = last_};
    for (int i = 0; i < count; ++i) {
      last_ = {term_, last_.index + 1};
      append.entries.push_back({.id = last_, .type = EntryType::kCommand, .payload = Payload(command)});
    }
    Receive(std::move(append));
    KEEL_CHECK(AwaitAtLeast(acknowledged_, last_.index.value()));
    Receive(Heartbeat{.commit = last_, .quiet = true});
    KEEL_CHECK(AwaitAtLeast(applied_, last_.index.value()));
    return applied_by_producer_;
  }
  // Asks a follower to campaign, on a thread with an event loop. Returns how much work that left to the loop.
  size_t CampaignOnEventLoop() {
    ProducerApplies(1);  // The tick's turn is over after this.
    ManualEventLoop loop;
    Receive(Heartbeat{});
    Receive(TimeoutNow{});
    const size_t posted = loop.RunPosted();
    KEEL_CHECK(AwaitAtLeast(campaign_term_, 2));
    return posted;
  }
  AppendRequest NextAppend() {
    AppendRequest append{.prev = last_, .commit = last_.index};
    last_ = {term_, last_.index + 1};
    append.entries.push_back({.id = last_, .type = EntryType::kCommand, .payload = Payload("quick")});
    return append;
  }
  // Delivers the leader's next entry without any load. True if the write was left to `loop`; else waits for the write.
  bool LeavesWriteTo(const ManualEventLoop& loop) {
    node_->Deliver({{.from = MemberId(2), .to = MemberId(1), .term = term_, .body = NextAppend()}});
    if (loop.has_posted()) return true;
    EXPECT_TRUE(AwaitAcknowledgement());
    return false;
  }
  // A producer leaves its turn to another thread that happens to be in one.
  void ReplicateUntilWriteIsLeftTo(const ManualEventLoop& loop) {
    for (int round = 0; !LeavesWriteTo(loop); ++round) KEEL_CHECK_LT(round, 2000);
  }
  bool AwaitAcknowledgement() { return AwaitAtLeast(acknowledged_, last_.index.value()); }
  void DestroyNode() { node_ = nullptr; }
  void FollowUnderLoad(bool is_contended) {
    Start(is_contended);
    ProducerApplies(1);
    Tick();
  }

  void Lead(bool is_contended) {
    Start(is_contended);
    Receive(Heartbeat{});
    Receive(TimeoutNow{});
    KEEL_CHECK(AwaitAtLeast(campaign_term_, 2));
    term_ = Term(2);
    Receive(VoteResponse{.granted = true});
    KEEL_CHECK(AwaitAtLeast(sent_, 1));
    CompleteRound();
  }
  void LeadUnderContention() {
    Lead(/*is_contended=*/true);
    Tick();
  }
  void CompleteRound() {
    const uint64_t index = sent_;
    for (const uint64_t from : {2, 3}) Receive(AppendResponse{.index = Index(index), .idle = true}, from);
    KEEL_CHECK(AwaitAtLeast(applied_, index));
  }
  // Returns the last entry's index.
  uint64_t ForwardAndCommit(uint64_t entries, uint64_t from = 2) {
    const uint64_t last = sent_ + entries;
    Receive(ForwardProposal{.payloads = std::vector(entries, Payload("quick"))}, from);
    EXPECT_TRUE(AwaitAtLeast(sent_, last));
    CompleteRound();
    return last;
  }
  void LeadDuringSteadyWrites() {
    Lead(/*is_contended=*/false);
    ForwardAndCommit(DeferralSchedule::kSteadyEntries);
    Tick();
  }

  TestStore& store() { return *log_; }
  void TearDown() override {
    log_->Release();
    DestroyNode();  // The node's threads make virtual calls on this object, which would race with the destructor.
  }

  std::atomic<uint64_t> sent_ = 0;  // The last index of the newest append.
  std::atomic<uint64_t> commit_sent_to_3_ = 0;
  std::atomic<std::thread::id> acknowledged_by_;
  std::atomic<int64_t> acknowledgement_ms_ = 0;  // Passes on the clock, as part of the write.

 private:
  template <typename T>
  void Set(std::atomic<T>* variable, T value) {
    *variable = value;
    happenings_.Note();
  }

  absl::Time Now() const override { return absl::FromUnixNanos(now_ns_); }

  void Send(std::vector<Message> messages) override {
    for (const Message& message : messages) {
      if (std::holds_alternative<VoteRequest>(message.body)) Set(&campaign_term_, message.term.value());
      if (const auto* ack = std::get_if<AppendResponse>(&message.body)) {
        Advance(absl::Milliseconds(acknowledgement_ms_.load()));
        acknowledged_by_ = std::this_thread::get_id();
        Set(&acknowledged_, ack->index.value());
      }
      if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
        if (message.to == MemberId(3)) Set(&commit_sent_to_3_, append->commit.value());
        if (!append->entries.empty()) Set(&sent_, append->entries.back().id.index.value());
      }
      if (const auto* notice = std::get_if<Heartbeat>(&message.body); notice && message.to == MemberId(3)) {
        Set(&commit_sent_to_3_, notice->commit.index.value());
      }
    }
  }
  void SendSnapshot(MemberId /*follower*/, Term /*term*/) override { ADD_FAILURE(); }

  absl::Status Apply(std::span<const Entry> entries) override {
    char thread[16] = {};
    pthread_getname_np(pthread_self(), thread, sizeof thread);
    applied_by_producer_ = std::string_view(thread) != "apply";
    Set(&applied_, entries.back().id.index.value());
    return absl::OkStatus();
  }
  bool IsQuick(const Entry& entry) const override { return entry.payload.view() == "quick"; }
  absl::Status Install(const SnapshotMeta& /*meta*/) override { return absl::UnimplementedError("no snapshots"); }
  Index DurableApplied() const override { return Index(0); }
  void OnLeadership(Role /*role*/, Term /*term*/, MemberId /*leader*/) override {}

  Term term_{1};
  EntryId last_;
  Happenings happenings_;
  std::atomic<int64_t> now_ns_ = 0;
  std::atomic<bool> was_asked_ = false;
  std::atomic<bool> applied_by_producer_ = false;
  std::atomic<uint64_t> campaign_term_ = 0;
  std::atomic<uint64_t> acknowledged_ = 0;
  std::atomic<uint64_t> applied_ = 0;
  keel::TempDir dir_;
  std::unique_ptr<TestStore> log_;
  std::unique_ptr<Node> node_;  // Last: its threads use everything above.
};

class InlineWriteTest : public ContentionTest {
 protected:
  InlineWriteTest() { Start(/*is_contended=*/false); }

  ManualEventLoop loop_;
};

TEST_F(InlineWriteTest, TheReaderOfAnAppendWritesAndAcknowledgesIt) {
  loop_.AllowBlocking();
  // The log writer takes the job if that thread has not fallen asleep yet.
  for (int round = 0; acknowledged_by_ != std::this_thread::get_id(); ++round) {
    ASSERT_LT(round, 2000);
    ReplicateUntilWriteIsLeftTo(loop_);
    loop_.RunPosted();
    ASSERT_TRUE(AwaitAcknowledgement());
  }
}

TEST_F(InlineWriteTest, TheLogWriterWritesWhenTheLoopRefuses) {
  for (int round = 0; round < 20; ++round) {
    ASSERT_FALSE(LeavesWriteTo(loop_));
    EXPECT_NE(acknowledged_by_, std::this_thread::get_id());
  }
}

TEST_F(InlineWriteTest, TheLogWriterWritesWhileWritesAreSlow) {
  acknowledgement_ms_ = 2;
  for (int round = 0; round < 20; ++round) {
    if (round == 2) loop_.AllowBlocking();  // The first write has been timed by now.
    ASSERT_FALSE(LeavesWriteTo(loop_));
  }
  acknowledgement_ms_ = 0;
  ReplicateUntilWriteIsLeftTo(loop_);
}

TEST_F(InlineWriteTest, TheLogWriterWritesUnderLoad) {
  loop_.AllowBlocking();
  ReplicateUntilWriteIsLeftTo(loop_);
  loop_.RunPosted();
  Receive(NextAppend());
  ASSERT_FALSE(loop_.has_posted());
  EXPECT_TRUE(AwaitAcknowledgement());
}

TEST_F(InlineWriteTest, AScheduledWriteMayOutliveTheNode) {
  loop_.AllowBlocking();
  ReplicateUntilWriteIsLeftTo(loop_);
  DestroyNode();
  EXPECT_EQ(loop_.RunPosted(), 1u);
  EXPECT_NE(acknowledged_by_, std::this_thread::get_id());
}

TEST_F(ContentionTest, WithAProcessorToSpareTheApplyThreadAppliesUnderLoad) {
  FollowUnderLoad(/*is_contended=*/false);
  for (int round = 0; round < 20; ++round) EXPECT_FALSE(ProducerApplies(1));
}

TEST_F(ContentionTest, OnContendedProcessorsAProducerAppliesUnderLoad) {
  FollowUnderLoad(/*is_contended=*/true);
  // A producer leaves the work to another thread that happens to be awake.
  for (int round = 0; !ProducerApplies(1); ++round) ASSERT_LT(round, 2000);
}

TEST_F(ContentionTest, OnContendedProcessorsAnEventLoopTakesOneTurnForItsArrivals) {
  FollowUnderLoad(/*is_contended=*/true);
  EXPECT_EQ(CampaignOnEventLoop(), 1u);
}

TEST_F(ContentionTest, WithAProcessorToSpareAnEventLoopLeavesTurnsToTheRaftThread) {
  FollowUnderLoad(/*is_contended=*/false);
  EXPECT_EQ(CampaignOnEventLoop(), 0u);
}

TEST_F(ContentionTest, LongAndSlowJobsStayWithTheApplyThread) {
  FollowUnderLoad(/*is_contended=*/true);
  for (int round = 0; round < 20; ++round) {
    EXPECT_FALSE(ProducerApplies(129));
    EXPECT_FALSE(ProducerApplies(1, "slow"));
  }
}

TEST_F(ContentionTest, AGateThatAProducerClosedOpensWithoutAMessageOrATick) {
  LeadUnderContention();
  for (int round = 0; round < 20; ++round) {
    const uint64_t before = sent_;
    store().Hold();  // The end of a write would cause a turn too.
    Receive(ForwardProposal{.payloads = {Payload("closes the gate")}});
    ASSERT_TRUE(AwaitAtLeast(sent_, before + 1));
    Receive(ForwardProposal{.payloads = {Payload("waits")}});
    Advance(ProposalGate::kHoldMax);
    ASSERT_TRUE(AwaitAtLeast(sent_, before + 2));
    store().Release();
    CompleteRound();
  }
}

TEST_F(ContentionTest, ADeferredCommitIsSentWithoutAMessageOrATick) {
  LeadDuringSteadyWrites();
  for (int period = 0; period < 20; ++period) {
    const uint64_t last = ForwardAndCommit(1);
    EXPECT_LT(commit_sent_to_3_, last);
    Advance(DeferralSchedule::kPeriod);
    ASSERT_TRUE(AwaitAtLeast(commit_sent_to_3_, last));
  }
}

TEST_F(ContentionTest, APeriodGoesOnWhileBothFollowersForward) {
  LeadDuringSteadyWrites();
  for (int round = 0; round < 20; ++round) {
    const uint64_t own = ForwardAndCommit(1, /*from=*/3);
    ASSERT_TRUE(AwaitAtLeast(commit_sent_to_3_, own));
    ForwardAndCommit(1);
    Advance(DeferralSchedule::kPeriod / 5);
    ForwardAndCommit(1);
    EXPECT_EQ(commit_sent_to_3_, own) << round;
  }
}

}  // namespace
}  // namespace keel::raft
