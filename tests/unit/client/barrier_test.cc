#include "keel/barrier.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "keel/double_barrier.h"
#include "proto/etcdserver_kv.grpc.pb.h"
#include "tests/unit/client/fake_server.h"
#include "tests/unit/client/faulty_proxy.h"
#include "tests/unit/client/recipe_test_base.h"
#include "tests/unit/client/test_cluster.h"

namespace keel {
namespace {

using testing::AtOnce;
using testing::AwaitKeys;
using testing::Connect;
using testing::CountKeys;
using testing::Open;
using testing::Soon;

TEST(BarrierTest, HoldsAllWhoWaitUntilItIsReleased) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  Barrier barrier(*client, "gate");
  EXPECT_TRUE(barrier.Wait(Soon()).ok());  // Open.
  EXPECT_TRUE(barrier.Release(Soon()).ok());
  ASSERT_TRUE(barrier.Hold(Soon()).ok());
  EXPECT_EQ(Barrier(*client, "gate").Hold(Soon()).code(), absl::StatusCode::kAlreadyExists);
  EXPECT_EQ(barrier.Wait(AtOnce()).code(), absl::StatusCode::kDeadlineExceeded);
  std::atomic<int> through = 0;
  std::vector<std::thread> threads;
  for (int i = 0; i < 3; ++i) {
    threads.emplace_back([&] {
      EXPECT_TRUE(Barrier(*client, "gate").Wait(Soon()).ok());
      ++through;
    });
  }
  EXPECT_EQ(through, 0);
  EXPECT_TRUE(barrier.Release(Soon()).ok());
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(CountKeys(*client, "gate"), 0);
}

TEST(DoubleBarrierTest, AllEnterAndLeaveTogetherRoundAfterRound) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  constexpr int kParticipants = 4, kRounds = 5;
  std::atomic<int> entering[kRounds] = {}, leaving[kRounds] = {};
  std::atomic<int64_t> tokens[kRounds] = {};
  std::vector<std::thread> threads;
  for (int i = 0; i < kParticipants; ++i) {
    threads.emplace_back([&] {
      const auto session = Open(*client);
      DoubleBarrier barrier(*client, *session, "meet", kParticipants);
      for (int round = 0; round < kRounds; ++round) {
        ++entering[round];
        const absl::Status entered = barrier.Enter(Soon());
        ASSERT_TRUE(entered.ok()) << entered;
        EXPECT_EQ(entering[round], kParticipants);
        const int64_t others = tokens[round].exchange(barrier.token());
        EXPECT_TRUE(others == 0 || others == barrier.token());
        ++leaving[round];
        const absl::Status left = barrier.Leave(Soon());
        ASSERT_TRUE(left.ok()) << left;
        EXPECT_EQ(leaving[round], kParticipants);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(CountKeys(*client, "meet/"), 0);
}

TEST(DoubleBarrierTest, OneWhoGivesUpIsReplaced) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  const auto session = Open(*client);
  DoubleBarrier a(*client, *session, "meet", 2), b(*client, *session, "meet", 2), c(*client, *session, "meet", 2);
  EXPECT_EQ(a.Enter(AtOnce()).code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(CountKeys(*client, "meet/"), 0);
  EXPECT_EQ(a.Leave(Soon()).code(), absl::StatusCode::kFailedPrecondition);
  std::thread first([&] { EXPECT_TRUE(b.Enter(Soon()).ok()); });
  AwaitKeys(*client, "meet/waiters/", 1);
  EXPECT_TRUE(c.Enter(Soon()).ok());
  first.join();
  std::thread leaves([&] { EXPECT_TRUE(b.Leave(Soon()).ok()); });
  EXPECT_TRUE(c.Leave(Soon()).ok());
  leaves.join();
}

// Passes transactions on to a member; the first that puts a flag finds it changed.
class LateOpeningKv final : public etcdserverpb::KV::Service {
 public:
  LateOpeningKv(const std::string& member, std::string flag, std::function<void()> before_it_opens)
      : member_(etcdserverpb::KV::NewStub(grpc::CreateChannel(member, grpc::InsecureChannelCredentials()))),
        flag_(std::move(flag)),
        before_it_opens_(std::move(before_it_opens)) {}

 private:
  grpc::Status Txn(grpc::ServerContext*, const etcdserverpb::TxnRequest* request,
                   etcdserverpb::TxnResponse* response) override {
    const bool opens = request->success_size() > 0 && request->success(0).request_put().key() == flag_;
    if (opens && !has_opened_.exchange(true)) before_it_opens_();
    grpc::ClientContext context;
    return member_->Txn(&context, *request, response);
  }

  const std::unique_ptr<etcdserverpb::KV::Stub> member_;
  const std::string flag_;
  const std::function<void()> before_it_opens_;
  std::atomic<bool> has_opened_ = false;
};

TEST(DoubleBarrierTest, NobodyIsCountedWhoGivesUpBeforeTheRoundBegins) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto direct = Connect(cluster->endpoints());
  const auto session = Open(*direct);
  ASSERT_TRUE(direct->kv().Put("meet/waiters/gives up", "").ok());
  LateOpeningKv kv(cluster->endpoint(0), "meet/ready",
                   [&] { EXPECT_TRUE(direct->kv().Delete("meet/waiters/gives up").ok()); });
  const testing::FakeServer server(&kv);
  const auto client = Connect({server.address()});
  DoubleBarrier last(*client, *session, "meet", 2);
  // It goes back to waiting for another, for which this server has no watches.
  const absl::Status entered = last.Enter(Soon());
  EXPECT_EQ(entered.code(), absl::StatusCode::kUnimplemented) << entered;
  EXPECT_EQ(CountKeys(*direct, "meet/"), 0);
}

TEST(DoubleBarrierTest, WhoDidNotWaitForTheOthersToLeaveEntersTheNextRound) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  const auto session = Open(*client);
  DoubleBarrier first(*client, *session, "meet", 2), second(*client, *session, "meet", 2);
  // The first one to come leaves last, so its key is there still.
  for (DoubleBarrier* hurries : {&first, &second}) {
    std::thread enters([&] { EXPECT_TRUE(first.Enter(Soon()).ok()); });
    AwaitKeys(*client, "meet/waiters/", 1);
    EXPECT_TRUE(second.Enter(Soon()).ok());
    enters.join();
    EXPECT_EQ(hurries->Leave(AtOnce()).code(), absl::StatusCode::kDeadlineExceeded);
    EXPECT_EQ(hurries->Enter(absl::Now() + absl::Seconds(1)).code(), absl::StatusCode::kDeadlineExceeded);
    EXPECT_EQ(hurries->token(), 0);
    EXPECT_TRUE((hurries == &first ? second : first).Leave(Soon()).ok());
    EXPECT_EQ(CountKeys(*client, "meet/"), 0);
  }
}

TEST(DoubleBarrierTest, OneWhoCouldNotGiveUpDoesNotMeetItself) {
  KEEL_START_CLUSTER(cluster, 1);
  testing::FaultyProxy network(cluster->endpoint(0));
  const auto direct = Connect(cluster->endpoints()), client = Connect({network.address()});
  const auto session = Open(*direct);
  DoubleBarrier barrier(*client, *session, "meet", 2);
  std::thread enters([&] { EXPECT_FALSE(barrier.Enter(absl::Now() + absl::Seconds(2)).ok()); });
  AwaitKeys(*direct, "meet/waiters/", 1);
  network.Set(testing::FaultyProxy::Mode::kCut);
  enters.join();
  network.Break();
  network.Set(testing::FaultyProxy::Mode::kPass);
  ASSERT_TRUE(client->kv().Get("meet", {}, {.wait_for_ready = true}).ok());
  EXPECT_EQ(CountKeys(*direct, "meet/waiters/"), 1);
  EXPECT_EQ(barrier.Enter(absl::Now() + absl::Seconds(1)).code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(CountKeys(*direct, "meet/waiters/"), 0);
}

// One too many may have queued up before the last one, who did not see it, opened the round.
TEST(DoubleBarrierTest, WhoCameBehindTheLastIsNotLetIn) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  const auto session = Open(*client);
  const auto last = client->kv().Put("meet/waiters/last", "");
  ASSERT_TRUE(last.ok()) << last.status();
  DoubleBarrier late(*client, *session, "meet", 4);
  std::thread enters([&] { EXPECT_EQ(late.Enter(Soon()).code(), absl::StatusCode::kResourceExhausted); });
  AwaitKeys(*client, "meet/waiters/", 2);
  ASSERT_TRUE(client->kv().Put("meet/ready", absl::StrCat(last->header.revision)).ok());
  enters.join();
  EXPECT_EQ(CountKeys(*client, "meet/waiters/"), 1);
}

TEST(DoubleBarrierTest, OneWhoDiesInsideCountsAsHavingLeft) {
  KEEL_START_CLUSTER(cluster, 1);
  const auto client = Connect(cluster->endpoints());
  const auto session = Open(*client), mortal = Open(*client, absl::Seconds(2));
  DoubleBarrier stays(*client, *session, "meet", 2), dies(*client, *mortal, "meet", 2);
  std::thread enters([&] { EXPECT_TRUE(dies.Enter(Soon()).ok()); });
  EXPECT_TRUE(stays.Enter(Soon()).ok());
  enters.join();
  mortal->Orphan();
  EXPECT_TRUE(stays.Leave(Soon()).ok());
  EXPECT_EQ(dies.Leave(Soon()), absl::FailedPreconditionError("double barrier: session is expired"));
  EXPECT_EQ(CountKeys(*client, "meet/"), 0);
}

}  // namespace
}  // namespace keel
