// Tests interrupting a server stream after the server has sent all messages and the status OK.

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "client/src/core.h"
#include "keel/client.h"
#include "tests/unit/client/fake_server.h"

namespace keel {
namespace {

constexpr int kStreamedPieces = 3;
constexpr absl::Duration kStreamTimeout = absl::Seconds(3);

// Streams a few messages, which are so small that flow control delays none of them.
class ShortRangeWriter final : public grpc::ServerWriteReactor<etcdserverpb::RangeStreamResponse> {
 public:
  void Start() {
    piece_.mutable_range_response()->add_kvs()->set_key("k");
    StartWrite(&piece_);
  }
  void AwaitStatusSent() const { status_sent_.WaitForNotification(); }

  void OnWriteDone(bool ok) override {
    if (ok && ++written_ < kStreamedPieces) {
      if (written_ == kStreamedPieces - 1) piece_.mutable_range_response()->mutable_header()->set_revision(1);
      StartWrite(&piece_);
    } else {
      Finish(grpc::Status::OK);
    }
  }
  void OnDone() override { status_sent_.Notify(); }

 private:
  etcdserverpb::RangeStreamResponse piece_;
  int written_ = 0;
  absl::Notification status_sent_;
};

class ShortRangeService final : public etcdserverpb::KV::CallbackService {
 public:
  grpc::ServerWriteReactor<etcdserverpb::RangeStreamResponse>* RangeStream(
      grpc::CallbackServerContext* /*context*/, const etcdserverpb::RangeRequest* /*request*/) override {
    writer_.Start();
    return &writer_;
  }
  grpc::ServerUnaryReactor* Range(grpc::CallbackServerContext* context, const etcdserverpb::RangeRequest* /*request*/,
                                  etcdserverpb::RangeResponse* /*response*/) override {
    grpc::ServerUnaryReactor* const reactor = context->DefaultReactor();
    reactor->Finish(grpc::Status::OK);
    return reactor;
  }
  void AwaitStatusSent() const { writer_.AwaitStatusSent(); }

 private:
  ShortRangeWriter writer_;
};

class BufferedStreamTest : public ::testing::Test {
 protected:
  // Starts a stream and stalls its consumer at message `number` (1-based). Returns once gRPC has buffered the remaining
  // messages and the status.
  void StartAndHoldPiece(int number, const CallOptions& call) {
    client_->kv().GetStreamAsync(
        "k", {},
        [this, number](const std::vector<KeyValue>& /*kvs*/, Taken taken) {
          if (++pieces_ == number) {
            take_held_ = std::move(taken);
            is_held_.Notify();
          } else {
            taken(absl::OkStatus());
          }
        },
        call,
        [this](const absl::StatusOr<RangeResponse>& end) {
          status_ = end.status();
          ended_.Notify();
        });
    is_held_.WaitForNotification();
    service_.AwaitStatusSent();
    EXPECT_TRUE(client_->kv().Get("k").ok());  // This response arrives after the stream's status.
  }

  absl::Status AwaitEnd() {
    ended_.WaitForNotification();
    return status_;
  }

  int pieces_ = 0;
  Taken take_held_;
  absl::Notification is_held_;
  absl::Notification ended_;
  absl::Status status_;
  ShortRangeService service_;
  std::optional<testing::FakeServer> server_{&service_};
  std::unique_ptr<Client> client_ = Client::Create({.endpoints = {server_->address()}}).value();
};

TEST_F(BufferedStreamTest, DeliversEveryPiece) {
  StartAndHoldPiece(1, {});
  take_held_(absl::OkStatus());
  EXPECT_EQ(AwaitEnd(), absl::OkStatus());
  EXPECT_EQ(pieces_, kStreamedPieces);
}

TEST_F(BufferedStreamTest, DeliversEveryPieceAfterTheServerHasStopped) {
  StartAndHoldPiece(1, {});
  server_.reset();
  EXPECT_FALSE(client_->kv().Get("k", {}, {.fail_fast = true}).ok());
  take_held_(absl::OkStatus());
  EXPECT_EQ(AwaitEnd(), absl::OkStatus());
  EXPECT_EQ(pieces_, kStreamedPieces);
}

TEST_F(BufferedStreamTest, ReportsACancellation) {
  std::stop_source stop;
  StartAndHoldPiece(1, {.cancel = stop.get_token()});
  stop.request_stop();
  EXPECT_EQ(AwaitEnd(), absl::CancelledError("cancelled by the caller"));
}

TEST_F(BufferedStreamTest, ReportsTheDestructionOfTheClient) {
  StartAndHoldPiece(1, {});
  client_ = nullptr;
  EXPECT_EQ(AwaitEnd(), client::Core::ClosedError());
}

TEST_F(BufferedStreamTest, ReportsACancellationWhileTheLastPieceIsNotTaken) {
  std::stop_source stop;
  StartAndHoldPiece(kStreamedPieces, {.cancel = stop.get_token()});
  stop.request_stop();
  EXPECT_EQ(AwaitEnd(), absl::CancelledError("cancelled by the caller"));
}

// The test really sleeps past the timeout, because gRPC's clock cannot be faked.
TEST_F(BufferedStreamTest, ReportsATimeoutThatDiscardedPieces) {
  StartAndHoldPiece(1, {.timeout = kStreamTimeout});
  absl::SleepFor(1.1 * kStreamTimeout);
  take_held_(absl::OkStatus());
  const absl::Status status = AwaitEnd();
  // Expect OK if all pieces arrived, which happens when gRPC's timer is late on a busy machine.
  EXPECT_EQ(status.code(), pieces_ < kStreamedPieces ? absl::StatusCode::kDeadlineExceeded : absl::StatusCode::kOk);
}

TEST_F(BufferedStreamTest, SucceedsWhenTheTimeoutPassesDuringTheLastPiece) {
  StartAndHoldPiece(kStreamedPieces, {.timeout = kStreamTimeout});
  absl::SleepFor(1.1 * kStreamTimeout);
  take_held_(absl::OkStatus());
  EXPECT_EQ(AwaitEnd(), absl::OkStatus());
}

}  // namespace
}  // namespace keel
