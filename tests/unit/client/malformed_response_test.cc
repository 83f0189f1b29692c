// Tests the client against malformed and missing responses. gRPC's asynchronous API reports neither as an error.

#include <grpcpp/generic/async_generic_service.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/time/clock.h"
#include "client/src/core.h"
#include "keel/client.h"
#include "tests/unit/client/fake_server.h"

namespace keel {
namespace {

// Only a test that hangs reaches this timeout.
constexpr absl::Duration kHangTimeout = absl::Seconds(20);

// Appends a field 15 that declares five bytes but has only one.
std::string WithTruncatedField(const std::string& message) { return message + "\x7a\x05x"; }

struct ScriptedReply {
  std::vector<std::string> messages;
  // If true, the call stays open until the client cancels. Otherwise it ends with OK after the messages.
  bool stays_open = false;
};

class ScriptedCall final : public grpc::ServerGenericBidiReactor {
 public:
  explicit ScriptedCall(ScriptedReply reply) : reply_(std::move(reply)) { StartRead(&buffer_); }

  void OnReadDone(bool ok) override { Continue(ok); }
  void OnWriteDone(bool ok) override { Continue(ok); }
  void OnCancel() override {
    if (reply_.stays_open) FinishIfReady();
  }
  void OnDone() override { delete this; }

 private:
  void Continue(bool ok) {
    if (ok && written_ < reply_.messages.size()) {
      const grpc::Slice bytes(reply_.messages[written_++]);
      buffer_ = grpc::ByteBuffer(&bytes, 1);
      StartWrite(&buffer_);
    } else {
      FinishIfReady();
    }
  }
  void FinishIfReady() {
    if (--awaited_events_ == 0) Finish(grpc::Status::OK);
  }

  const ScriptedReply reply_;
  // Counts down the events to wait for: the last write and, with `stays_open`, the cancellation.
  std::atomic<int> awaited_events_ = reply_.stays_open ? 2 : 1;
  size_t written_ = 0;
  grpc::ByteBuffer buffer_;
};

// Answers each call of `method` with the next of `replies`, and repeats the last. Other methods are unimplemented.
class ScriptedMethod final : public grpc::CallbackGenericService {
 public:
  ScriptedMethod(std::string method, std::vector<ScriptedReply> replies)
      : method_(std::move(method)), replies_(std::move(replies)) {}

  grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext* context) override {
    if (context->method() != method_) return CallbackGenericService::CreateReactor(context);
    return new ScriptedCall(replies_[std::min(calls_++, replies_.size() - 1)]);
  }
  size_t calls() const { return calls_; }

 private:
  const std::string method_;
  const std::vector<ScriptedReply> replies_;
  std::atomic<size_t> calls_ = 0;
};

class MalformedResponseTest : public ::testing::Test {
 protected:
  void Serve(const std::string& method, std::vector<ScriptedReply> replies) {
    service_ = std::make_unique<ScriptedMethod>("/etcdserverpb." + method, std::move(replies));
    server_ = std::make_unique<testing::FakeServer>(service_.get());
    client_ = Client::Create({.endpoints = {server_->address()}}).value();
  }

  void ExpectMalformed(const absl::Status& status, absl::StatusCode code = absl::StatusCode::kInternal) const {
    EXPECT_EQ(status.code(), code) << status;
    EXPECT_TRUE(absl::StrContains(status.message(), server_->address() + " sent a response that does not parse"))
        << status;
  }

  absl::Status StreamRange() {
    const auto count = [this](const std::vector<KeyValue>& kvs) {
      streamed_keys_ += kvs.size();
      return absl::OkStatus();
    };
    return client_->kv().GetStream("k", {}, count, {.timeout = kHangTimeout}).status();
  }

  static std::string RangePiece() {
    etcdserverpb::RangeStreamResponse piece;
    piece.mutable_range_response()->add_kvs()->set_key("k");
    return piece.SerializeAsString();
  }

  size_t streamed_keys_ = 0;
  std::unique_ptr<ScriptedMethod> service_;
  std::unique_ptr<testing::FakeServer> server_;
  std::unique_ptr<Client> client_;
};

TEST_F(MalformedResponseTest, AReadFailsInsteadOfFindingNoKey) {
  Serve("KV/Range", {{.messages = {WithTruncatedField("")}}});
  ExpectMalformed(client_->kv().Get("k", {}, {.fail_fast = true}).status());
}

TEST_F(MalformedResponseTest, AReadIsRepeated) {
  etcdserverpb::RangeResponse found;
  found.add_kvs()->set_key("k");
  Serve("KV/Range", {{.messages = {WithTruncatedField("")}}, {.messages = {found.SerializeAsString()}}});
  const absl::StatusOr<RangeResponse> got = client_->kv().Get("k");
  ASSERT_TRUE(got.ok()) << got.status();
  EXPECT_EQ(got->kvs.size(), 1);
}

TEST_F(MalformedResponseTest, AWriteHasAnUnknownOutcomeAndIsNotRepeated) {
  Serve("KV/Put", {{.messages = {WithTruncatedField("")}}});
  ExpectMalformed(client_->kv().Put("k", "v").status(), absl::StatusCode::kUnknown);
  EXPECT_EQ(service_->calls(), 1);
}

TEST_F(MalformedResponseTest, AReadThatEndsWithoutAResponseFails) {
  Serve("KV/Range", {{.messages = {}}});
  ExpectMalformed(client_->kv().Get("k", {}, {.fail_fast = true}).status());
}

TEST_F(MalformedResponseTest, AWriteThatEndsWithoutAResponseHasAnUnknownOutcome) {
  Serve("KV/Put", {{.messages = {}}});
  ExpectMalformed(client_->kv().Put("k", "v").status(), absl::StatusCode::kUnknown);
  EXPECT_EQ(service_->calls(), 1);
}

TEST_F(MalformedResponseTest, AResponseOfNoBytesIsValid) {
  Serve("KV/Range", {{.messages = {""}}});
  const absl::StatusOr<RangeResponse> got = client_->kv().Get("k");
  ASSERT_TRUE(got.ok()) << got.status();
  EXPECT_EQ(got->header.revision, 0);
}

TEST_F(MalformedResponseTest, ARangeStreamWithoutItsLastPieceFails) {
  Serve("KV/RangeStream", {{.messages = {}}, {.messages = {RangePiece()}}});
  ExpectMalformed(StreamRange());
  EXPECT_EQ(streamed_keys_, 1);
}

TEST_F(MalformedResponseTest, ARangeStreamFailsAlthoughTheServerSaysOk) {
  Serve("KV/RangeStream", {{.messages = {RangePiece(), WithTruncatedField(RangePiece())}}});
  ExpectMalformed(StreamRange());
  EXPECT_EQ(streamed_keys_, 1);
}

TEST_F(MalformedResponseTest, ARangeStreamDoesNotWaitForTheRemainingPieces) {
  Serve("KV/RangeStream", {{.messages = {RangePiece(), WithTruncatedField(""), RangePiece()}, .stays_open = true}});
  ExpectMalformed(StreamRange());
  EXPECT_EQ(streamed_keys_, 1);
}

TEST_F(MalformedResponseTest, ARangeStreamIsRepeatedBeforeItsFirstPiece) {
  etcdserverpb::RangeStreamResponse last;
  last.mutable_range_response()->mutable_header()->set_revision(1);
  Serve("KV/RangeStream",
        {{.messages = {WithTruncatedField("")}}, {.messages = {RangePiece(), last.SerializeAsString()}}});
  EXPECT_EQ(StreamRange(), absl::OkStatus());
  EXPECT_EQ(streamed_keys_, 1);
}

TEST_F(MalformedResponseTest, ASnapshotFails) {
  Serve("Maintenance/Snapshot", {{.messages = {WithTruncatedField("")}}});
  ExpectMalformed(client_->maintenance().Snapshot(server_->address(),
                                                  [](const SnapshotChunk& /*chunk*/) { return absl::OkStatus(); }));
}

TEST_F(MalformedResponseTest, ARenewalFails) {
  Serve("Lease/LeaseKeepAlive", {{.messages = {WithTruncatedField("")}}});
  EXPECT_EQ(client_->leases().KeepAliveOnce(1, {.fail_fast = true}).status().code(), absl::StatusCode::kUnavailable);
}

TEST_F(MalformedResponseTest, AWatchReconnectsInsteadOfFallingSilent) {
  etcdserverpb::WatchResponse created;
  created.set_created(true);
  created.mutable_header()->set_revision(1);
  etcdserverpb::WatchResponse changed;
  changed.mutable_header()->set_revision(2);
  changed.add_events()->mutable_kv()->set_mod_revision(2);
  Serve("Watch/Watch", {{.messages = {created.SerializeAsString(), WithTruncatedField("")}, .stays_open = true},
                        {.messages = {created.SerializeAsString(), changed.SerializeAsString()}, .stays_open = true}});
  const std::unique_ptr<Watcher> watcher = client_->Watch("k");
  const absl::StatusOr<WatchResponse> next = watcher->Next(absl::Now() + kHangTimeout);
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ(next->events.size(), 1);
  EXPECT_EQ(service_->calls(), 2);
}

}  // namespace
}  // namespace keel
