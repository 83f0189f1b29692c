#include "client/src/send_batch.h"

#include <grpcpp/alarm.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <future>
#include <set>

#include "client/src/unary_call.h"
#include "tests/client/fake_server.h"
#include "tests/client/faulty_proxy.h"

namespace keel::client {
namespace {

bool IsCorked(int fd) {
  int on = 0;
  socklen_t size = sizeof(on);
  EXPECT_EQ(getsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, &size), 0);
  return on != 0;
}

struct TrackedSocket {
  TrackedSocket() { socket->OnOpened(fd); }
  ~TrackedSocket() { close(fd); }

  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  const std::shared_ptr<ChannelSocket> socket = std::make_shared<ChannelSocket>();
};

constexpr absl::Time kBatchStart = absl::FromUnixSeconds(1);

TEST(SendBatchTest, HoldsHalfOfTheCallsOfBusyConnections) {
  for (const bool is_spread : {false, true}) {
    EXPECT_EQ(SendBatch::Capacity(7, 1, is_spread), 0);
    EXPECT_EQ(SendBatch::Capacity(8, 1, is_spread), 4);
    EXPECT_EQ(SendBatch::Capacity(10, 6, is_spread), is_spread ? 0 : 5);
    EXPECT_EQ(SendBatch::Capacity(1000, 6, is_spread), 500);
    EXPECT_EQ(SendBatch::Capacity(1000, 1000, is_spread), 0);
  }
}

TEST(SendBatchTest, FlushesWhenFull) {
  const TrackedSocket first;
  const TrackedSocket second;
  SendBatch batch;
  batch.Add(first.socket, 2, kBatchStart);
  batch.Add(second.socket, 2, kBatchStart);
  EXPECT_TRUE(IsCorked(first.fd));
  batch.Add(second.socket, 2, kBatchStart);
  EXPECT_FALSE(IsCorked(first.fd));
  EXPECT_TRUE(IsCorked(second.fd));
  batch.Flush();
  EXPECT_FALSE(IsCorked(second.fd));
  EXPECT_TRUE(batch.empty());
}

TEST(SendBatchTest, FlushesWhenTheFirstRequestIsOverdue) {
  const TrackedSocket first;
  const TrackedSocket second;
  SendBatch batch;
  batch.Add(first.socket, 100, kBatchStart);
  batch.Add(second.socket, 100, kBatchStart + SendBatch::kAgeMax / 2);
  EXPECT_TRUE(IsCorked(first.fd));
  batch.Add(second.socket, 100, kBatchStart + SendBatch::kAgeMax);
  EXPECT_FALSE(IsCorked(first.fd));
}

TEST(SendBatchTest, LeavesAReusedDescriptorAlone) {
  const TrackedSocket closed;
  const TrackedSocket other;
  ASSERT_EQ(dup2(other.fd, closed.fd), closed.fd);
  SendBatch batch;
  batch.Add(closed.socket, 100, kBatchStart);
  EXPECT_FALSE(IsCorked(other.fd));
  EXPECT_TRUE(batch.empty());
}

// A busy round-robin client of six connections, none of which is ever opened.
class BatchRouteTest : public ::testing::Test, QueueTag {
 protected:
  void OnIoThread(int io_threads, std::function<void()> check) {
    core_ = Core::Create({.endpoints = {"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"},
                          .balance = Balance::kRoundRobin,
                          .connections_per_endpoint = 2,
                          .io_threads = io_threads})
                .value();
    for (int i = 0; i < 2 * kCapacity; ++i) ASSERT_TRUE(core_->Enter());
    check_ = std::move(check);
    queue_ = core_->PickExactly("127.0.0.1:1")->connection->queue;
    grpc::Alarm alarm;
    alarm.Set(queue_, gpr_inf_past(GPR_CLOCK_MONOTONIC), static_cast<QueueTag*>(this));
    core_->Shutdown();  // Runs the completion first.
    EXPECT_EQ(check_, nullptr);
  }

  // As a call does, but into a batch that never becomes overdue.
  Route PickAndAdd() {
    Route route = core_->Pick();
    IoThread::BatchFor(queue_)->Add(socket_.socket, kCapacity, absl::FromUnixSeconds(int64_t{1} << 40));
    return route;
  }

  static constexpr int kCapacity = 20;
  std::shared_ptr<Core> core_;

 private:
  void Done(bool /*ok*/) override { std::exchange(check_, nullptr)(); }

  const TrackedSocket socket_;
  std::function<void()> check_;
  grpc::CompletionQueue* queue_ = nullptr;
};

TEST_F(BatchRouteTest, WholeBatchesTakeTurnsOverAllConnections) {
  OnIoThread(1, [&] {
    std::set<std::shared_ptr<Connection>> used;
    for (size_t batches = 1; batches <= 6; ++batches) {
      for (int i = 0; i < kCapacity; ++i) used.insert(PickAndAdd().connection);
      EXPECT_EQ(used.size(), batches);
    }
  });
}

TEST_F(BatchRouteTest, ARetryLeavesTheEndpointOfTheBatch) {
  OnIoThread(1, [&] {
    const std::vector<size_t> tried = {PickAndAdd().endpoint.value_or(0)};
    EXPECT_NE(core_->Pick(tried).endpoint, tried[0]);
  });
}

TEST_F(BatchRouteTest, SeveralIoThreadsSpreadEveryBatch) {
  OnIoThread(2, [&] {
    std::set<std::shared_ptr<Connection>> used;
    for (int i = 0; i < 6; ++i) used.insert(PickAndAdd().connection);
    EXPECT_EQ(used.size(), 6u);
  });
}

// Reports the arrival of the read of "second".
class ReportingKv final : public etcdserverpb::KV::Service {
 public:
  grpc::Status Range(grpc::ServerContext* /*context*/, const etcdserverpb::RangeRequest* request,
                     etcdserverpb::RangeResponse* /*response*/) override {
    if (request->key() == "second") second_arrived.set_value();
    return grpc::Status::OK;
  }

  std::promise<void> second_arrived;
};

class BatchingClientTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (!grpc::Version().starts_with("1.51.")) GTEST_SKIP() << "batching is off with gRPC " << grpc::Version();
    core_ = Core::Create({.endpoints = {proxy_.address()}, .timeout = absl::Seconds(60)}).value();
    socket_ = core_->Pick().connection->socket;
    ASSERT_NE(socket_, nullptr);
  }
  void TearDown() override {
    if (core_ != nullptr) core_->Shutdown();
  }

  void CountCallsInFlight(int calls) {
    for (int i = 0; i < calls; ++i) ASSERT_TRUE(core_->Enter());
  }

  void StartRead(const std::string& key, Callback<RangeResponse> done) {
    const auto fill = [&](etcdserverpb::RangeRequest* request) {
      request->set_key(key);
      return absl::OkStatus();
    };
    StartCall<&Connection::kv, &etcdserverpb::KV::Stub::AsyncRange>(*core_, kKeyRead, {}, fill, kByFromProto,
                                                                    std::move(done));
  }

  // The callback of a first read starts a second one and then calls `check`. Returns when the second has its answer.
  void ReadFromCallback(const std::function<void()>& check) {
    const auto second = Await<RangeResponse>([&](const Callback<RangeResponse>& done) {
      StartRead("first", [&, done](const absl::StatusOr<RangeResponse>& first) {
        EXPECT_TRUE(first.ok()) << first.status();
        StartRead("second", done);
        check();
      });
    });
    EXPECT_TRUE(second.ok()) << second.status();
  }

  bool ChannelIsCorked() const { return IsCorked(socket_->FindDescriptor().value_or(-1)); }

  ReportingKv service_;
  testing::FakeServer server_{&service_};
  testing::FaultyProxy proxy_{server_.address()};
  std::shared_ptr<Core> core_;
  std::shared_ptr<ChannelSocket> socket_;
};

TEST_F(BatchingClientTest, SendsAtOnceWithFewCallsInFlight) {
  ReadFromCallback([&] { EXPECT_FALSE(ChannelIsCorked()); });
}

TEST_F(BatchingClientTest, BatchesUnderLoadAndFlushesBeforeWaiting) {
  CountCallsInFlight(100);
  ReadFromCallback([&] { EXPECT_TRUE(ChannelIsCorked()); });
  EXPECT_FALSE(ChannelIsCorked());
}

TEST_F(BatchingClientTest, ABlockedCallbackDoesNotHoldItsRequestBack) {
  CountCallsInFlight(100);
  const std::future<void> arrived = service_.second_arrived.get_future();
  ReadFromCallback([&] { EXPECT_EQ(arrived.wait_for(std::chrono::seconds(30)), std::future_status::ready); });
}

TEST_F(BatchingClientTest, FollowsAReconnect) {
  CountCallsInFlight(100);
  ASSERT_TRUE(Await<RangeResponse>([&](const Callback<RangeResponse>& done) { StartRead("before", done); }).ok());
  proxy_.Break();
  ReadFromCallback([&] {
    socket_ = core_->Pick().connection->socket;  // After a failure the client may have made a new channel.
    EXPECT_TRUE(ChannelIsCorked());
  });
}

TEST_F(BatchingClientTest, OnlyTheThreadOfAQueueHasItsBatch) {
  IoThread other;
  const grpc::CompletionQueue* const queue = core_->Pick().connection->queue;
  EXPECT_EQ(IoThread::BatchFor(queue), nullptr);
  ReadFromCallback([&] {
    EXPECT_NE(IoThread::BatchFor(queue), nullptr);
    EXPECT_EQ(IoThread::BatchFor(other.queue()), nullptr);
  });
}

TEST_F(BatchingClientTest, ReleasesASocketWithTheLastCopyOfTheArguments) {
  auto arguments = std::make_unique<grpc::ChannelArguments>();
  const std::weak_ptr<ChannelSocket> socket = ChannelSocket::Track(arguments.get());
  auto copy = std::make_unique<grpc::ChannelArguments>(*arguments);
  arguments.reset();
  EXPECT_FALSE(socket.expired());
  copy.reset();
  EXPECT_TRUE(socket.expired());
}

}  // namespace
}  // namespace keel::client
