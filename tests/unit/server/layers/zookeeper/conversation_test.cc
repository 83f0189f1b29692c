// Tests the guarantees of a ZooKeeper session in the moments in which its member lags or is cut off.

#include "server/layers/zookeeper/port/conversation.h"

#include <gtest/gtest.h>

#include "server/layers/zookeeper/model/acl.h"
#include "server/layers/zookeeper/model/family.h"
#include "tests/unit/server/store/one_member.h"

namespace keel::server::zookeeper {
namespace {

class ConversationTest : public ::testing::Test {
 protected:
  static constexpr int64_t kSession = 5;
  static constexpr int32_t kTimeoutMillis = 30'000;

  void SetUp() override {
    member_.ServeLayers();
    ASSERT_EQ(Attach(/*connection=*/1, /*resumes=*/false), absl::OkStatus());
  }
  void TearDown() override { service_.AbortAll(); }

  absl::Status Apply(const Command& command) {
    const Awaited<absl::Status> result;
    member_.front()->Execute(Caller::Internal(), ToFamilyRequest(command),
                             [result](const absl::StatusOr<FamilyReply>& reply) { result.Set(reply.status()); });
    return result.Get();
  }
  absl::Status Attach(int64_t connection, bool resumes) {
    return Apply(Connect{{kSession, connection, kTimeoutMillis, HashPassword(password_)}, resumes});
  }
  absl::Status CreateNode(int64_t connection, const std::string& path) {
    return Apply(Writes{.session = kSession,
                        .connection = connection,
                        .requests = {Encode(Op::kCreate, path, Data(), UnpackAcl(""), 0)}});
  }

  void Resume() {
    conversation_ = service_.Accept({}, [] {});
    Send(Encode(0, int64_t{0}, kTimeoutMillis, kSession, password_));
  }
  void AwaitAnswer() {
    ASSERT_TRUE(Eventually([&] { return IsAnswered(); }));
    conversation_->OnSent(conversation_->output().size());
  }
  void Send(const std::string& frame) { conversation_->Receive(Encode(frame)); }
  // Runs the service's work on this thread, and returns whether the client has got an answer.
  bool IsAnswered() {
    while (const std::function<void()> work = TakeWork()) work();
    return !conversation_->output().empty();
  }
  std::function<void()> TakeWork() {
    const std::lock_guard lock(mutex_);
    if (posted_.empty()) return nullptr;
    std::function<void()> work = std::move(posted_.front());
    posted_.pop_front();
    return work;
  }
  Service::Host NewHost() {
    const auto post = [this](std::function<void()> work) {
      const std::lock_guard lock(mutex_);
      posted_.push_back(std::move(work));
    };
    return {.post = post, .random = [next = 77]() mutable { return next += 2; }, .unix_millis = [] { return 0; }};
  }

  const std::string password_ = std::string(kPasswordBytes, 'p');
  std::mutex mutex_;
  std::deque<std::function<void()>> posted_;
  OneMember member_;
  Service service_{Options(), NewHost(), member_.front()};
  std::shared_ptr<Conversation> conversation_;
};

TEST_F(ConversationTest, ALateWriteOfTheFormerConnectionIsRefused) {
  EXPECT_EQ(CreateNode(1, "/early"), absl::OkStatus());
  ASSERT_EQ(Attach(2, /*resumes=*/true), absl::OkStatus());
  EXPECT_EQ(CreateNode(1, "/late").code(), absl::StatusCode::kAborted);
  EXPECT_EQ(CreateNode(2, "/late"), absl::OkStatus());
}

TEST_F(ConversationTest, AClientLearnsOfItsExpiryOnlyOnceItsNodesAreGone) {
  ASSERT_EQ(Apply(Writes{.session = kSession,
                         .connection = 1,
                         .requests = {Encode(Op::kCreate, std::string("/lock"), Data(), UnpackAcl(""), 1)}}),
            absl::OkStatus());
  ASSERT_TRUE(Eventually([&] { return member_.leases().Find(member_.leases().Leases().front()).has_value(); }));
  member_.clock().Advance(absl::Milliseconds(2 * kTimeoutMillis));
  ASSERT_TRUE(Eventually([&] { return member_.store().Leases().empty(); }));
  EXPECT_EQ(Attach(2, /*resumes=*/true), ExpiryPendingError());
  ASSERT_EQ(Apply(EndSession{kSession}), absl::OkStatus());
  EXPECT_EQ(Attach(2, /*resumes=*/true).code(), absl::StatusCode::kNotFound);
}

TEST_F(ConversationTest, ASessionResumesOnlyThroughTheLog) {
  member_.node().HoldProposals();
  Resume();
  EXPECT_FALSE(IsAnswered());
  member_.node().ReleaseProposals();
  EXPECT_TRUE(Eventually([&] { return IsAnswered(); }));
}

TEST_F(ConversationTest, AnAnswerWaitsForAnOverdueRenewal) {
  Resume();
  AwaitAnswer();

  ASSERT_TRUE(Eventually([&] { return member_.leases().Find(member_.leases().Leases().front()).has_value(); }));
  member_.node().SetOtherVoters({raft::MemberId(2)});
  member_.node().HoldReads();  // The leader cannot confirm that it still leads.
  member_.clock().Advance(absl::Milliseconds(kTimeoutMillis / 3));
  Send(Encode(1, Op::kPing));
  EXPECT_FALSE(IsAnswered());
  member_.node().ReleaseReads();
  EXPECT_TRUE(Eventually([&] { return IsAnswered(); }));
}

TEST_F(ConversationTest, AViewWaitsForItsNotifications) {
  // The applier does not publish to this hub, so its events lag behind the state.
  const std::unique_ptr<WatchHub> hub = WatchHub::Create({}, &member_.store(), &member_.clock());
  Member lagging = *member_.member();
  lagging.watch = hub.get();
  Store store(&lagging, Store::Options());
  TreeFeed feed(&store, [] {});
  int delivered = 0;
  const auto has_view = [&] {
    return feed.Next(Caller::Internal(), [&](const News&) { ++delivered; }).value().has_value();
  };
  ASSERT_TRUE(has_view());
  ASSERT_EQ(CreateNode(1, "/new"), absl::OkStatus());
  ASSERT_FALSE(has_view());

  hub->Start();
  hub->OnStateReplaced();
  EXPECT_TRUE(Eventually(has_view));
  EXPECT_EQ(delivered, 1);
  hub->Stop();
}

TEST_F(ConversationTest, ASessionLastsForItsTimeoutAfterEveryAnswer) {
  Resume();
  AwaitAnswer();
  const storage::LeaseId lease = member_.store().Leases().at(0).id;
  ASSERT_TRUE(Eventually([&] { return member_.leases().Find(lease).has_value(); }));
  for (int ping = 0; ping < 20; ++ping) {
    member_.clock().Advance(absl::Milliseconds(700));
    Send(Encode(1, Op::kPing));
    AwaitAnswer();
    EXPECT_GE(member_.leases().Find(lease).value_or(LeaseTable::Facts()).remaining, absl::Milliseconds(kTimeoutMillis));
  }
}

TEST_F(ConversationTest, APingDoesNotWaitUntilOthersHaveRestoredTheirWatches) {
  std::vector<std::shared_ptr<Conversation>> others;
  for (int i = 0; i < 20; ++i) {
    conversation_ = others.emplace_back(service_.Accept({}, [] {}));
    Send(Encode(0, int64_t{0}, kTimeoutMillis, int64_t{0}, password_));
    AwaitAnswer();
  }
  Resume();
  AwaitAnswer();
  std::vector<std::string> missing(500);
  for (size_t i = 0; i < missing.size(); ++i) missing[i] = "/" + std::to_string(i);
  const auto restored = [&] {
    service_.Tick();
    return service_.counts().watches.load();
  };

  for (const auto& other : others) other->Receive(Encode(Encode(1, Op::kSetWatches, int64_t{0}, 0, missing, 0)));
  Send(Encode(1, Op::kPing));
  ASSERT_TRUE(Eventually([&] {
    if (const std::function<void()> work = TakeWork()) work();
    return !conversation_->output().empty();
  }));
  EXPECT_LT(restored(), 2000u);

  for (const auto& other : others) {
    conversation_ = other;
    AwaitAnswer();
  }
  EXPECT_EQ(restored(), others.size() * missing.size());
}

}  // namespace
}  // namespace keel::server::zookeeper
