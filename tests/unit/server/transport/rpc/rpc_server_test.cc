// The server as clients of gRPC see it: the library's own, and ones that send bytes of their own making.

#include "server/transport/rpc/rpc_server.h"

#include <gmock/gmock.h>
#include <grpcpp/create_channel_posix.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/mutex.h"
#include "absl/synchronization/notification.h"
#include "base/batch_scope.h"
#include "base/random.h"
#include "server/transport/rpc/grpc_framing.h"
#include "tests/support/seed.h"

namespace keel::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr absl::Duration kPatience = absl::Seconds(30);
constexpr size_t kMessageMax = 1u << 20;

// Shows what becomes of a call that lasts.
class Probe : public CallHandler {
 public:
  explicit Probe(std::shared_ptr<ServerCall> call) : call_(std::move(call)) {}

  bool AwaitMessages(size_t count) {
    absl::MutexLock lock(&mu_);
    auto there = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return messages_.size() >= count; };
    return mu_.AwaitWithTimeout(absl::Condition(&there), kPatience);
  }
  std::vector<std::string> messages() const {
    absl::MutexLock lock(&mu_);
    return messages_;
  }
  bool AwaitHalfClose() { return half_closed_.WaitForNotificationWithTimeout(kPatience); }
  bool AwaitClosed() { return closed_.WaitForNotificationWithTimeout(kPatience); }
  bool AwaitRoom(absl::Duration patience) {
    absl::MutexLock lock(&mu_);
    auto there = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return room_; };
    if (!mu_.AwaitWithTimeout(absl::Condition(&there), patience)) return false;
    room_ = false;
    return true;
  }
  ServerCall& call() { return *call_; }

 private:
  void OnMessage(std::string message) override {
    absl::MutexLock lock(&mu_);
    messages_.push_back(std::move(message));
  }
  void OnHalfClose() override { half_closed_.Notify(); }
  void OnRoom() override {
    absl::MutexLock lock(&mu_);
    room_ = true;
  }
  void OnClosed() override { closed_.Notify(); }

  const std::shared_ptr<ServerCall> call_;
  mutable absl::Mutex mu_;
  std::vector<std::string> messages_ ABSL_GUARDED_BY(mu_);
  bool room_ ABSL_GUARDED_BY(mu_) = false;
  absl::Notification half_closed_;
  absl::Notification closed_;
};

// Sends back what it gets.
class Echo final : public CallHandler {
 public:
  explicit Echo(std::shared_ptr<ServerCall> call) : call_(std::move(call)) {}

 private:
  void OnMessage(std::string message) override {
    if (call_->Send(Payload(std::move(message)), /*more_follows=*/false)) call_->Read();
  }
  void OnRoom() override { call_->Read(); }
  void OnHalfClose() override { call_->Finish(absl::OkStatus()); }

  const std::shared_ptr<ServerCall> call_;
};

class RpcServerTest : public ::testing::Test {
 protected:
  void Start(RpcServer::Options options = {}) {
    options.session.message_bytes_max = kMessageMax;
    methods_.Add("test.S", "Echo", {.serve = [](std::shared_ptr<ServerCall> call, std::string message) {
                   call->Finish(absl::OkStatus(), Payload(std::move(message)));
                 }});
    methods_.Add("test.S", "EchoLater", {.serve = [this](std::shared_ptr<ServerCall> call, std::string message) {
                   later_.Run([call = std::move(call), message = std::move(message)]() mutable {
                     call->Finish(absl::OkStatus(), Payload(std::move(message)));
                   });
                 }});
    methods_.Add("test.S", "Fail", {.serve = [](std::shared_ptr<ServerCall> call, const std::string& message) {
                   call->Finish(absl::FailedPreconditionError(message));
                 }});
    methods_.Add("test.S", "Never", {.serve = [this](std::shared_ptr<ServerCall> call, const std::string&) {
                   kept_.push_back(std::move(call));
                 }});
    methods_.Add("test.S", "Headers", {.serve = [](std::shared_ptr<ServerCall> call, const std::string&) {
                   const RpcHeaders& headers = call->headers();
                   call->Finish(absl::OkStatus(),
                                Payload(absl::StrCat(headers.has_leader.value_or("-"), " ", headers.token.value_or("-"),
                                                     " ", headers.timeout.has_value() ? "timeout" : "-")));
                 }});
    auto streams = [](bool client_streams, auto make) {
      return RpcMethod{.client_streams = client_streams, .lasts = true, .serve = make};
    };
    methods_.Add("test.S", "EchoStream", streams(true, [](std::shared_ptr<ServerCall> call, const std::string&) {
                   call->Listen(std::make_shared<Echo>(call));
                   call->Read();
                 }));
    const auto probe = [this](std::shared_ptr<ServerCall> call, const std::string&) {
      auto made = std::make_shared<Probe>(call);
      call->Listen(made);
      absl::MutexLock lock(&mu_);
      probe_ = std::move(made);
    };
    methods_.Add("test.S", "Probe", streams(true, probe));
    methods_.Add("test.S", "Serve", streams(false, probe));
    server_ = RpcServer::Start(options, &methods_);
  }
  void TearDown() override {
    if (server_ != nullptr) server_->Stop();
    kept_.clear();
  }

  // One end of a connection whose other end the server has. `send_room`: how much the server's end takes in; 0: much.
  int Connect(std::string_view read = {}, int send_room = 0) {
    int ends[2];
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    if (send_room > 0) {
      EXPECT_EQ(setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &send_room, sizeof send_room), 0);
    }
    server_->TakeOver(Connection(ends[0]), read);
    return ends[1];
  }
  std::shared_ptr<grpc::Channel> Dial() {
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(-1);
    return grpc::CreateCustomInsecureChannelFromFd("test", Connect(), arguments);
  }
  std::shared_ptr<grpc::Channel> DialWithCompression(grpc_compression_algorithm algorithm) {
    grpc::ChannelArguments arguments;
    arguments.SetCompressionAlgorithm(algorithm);
    return grpc::CreateCustomInsecureChannelFromFd("test", Connect(), arguments);
  }
  std::shared_ptr<Probe> AwaitProbe() {
    absl::MutexLock lock(&mu_);
    auto there = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return probe_ != nullptr; };
    EXPECT_TRUE(mu_.AwaitWithTimeout(absl::Condition(&there), kPatience));
    return std::exchange(probe_, nullptr);
  }

  // Runs one task after the other on a thread of its own.
  class Later {
   public:
    ~Later() {
      {
        absl::MutexLock lock(&mu_);
        over_ = true;
      }
      thread_.join();
    }
    void Run(absl::AnyInvocable<void()> task) {
      absl::MutexLock lock(&mu_);
      tasks_.push_back(std::move(task));
    }

   private:
    void Work() {
      while (true) {
        std::vector<absl::AnyInvocable<void()>> tasks;
        {
          absl::MutexLock lock(&mu_);
          auto due = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return over_ || !tasks_.empty(); };
          mu_.Await(absl::Condition(&due));
          if (tasks_.empty()) return;
          tasks.swap(tasks_);
        }
        for (auto& task : tasks) task();
      }
    }

    absl::Mutex mu_;
    std::vector<absl::AnyInvocable<void()>> tasks_ ABSL_GUARDED_BY(mu_);
    bool over_ ABSL_GUARDED_BY(mu_) = false;
    std::thread thread_{[this] { Work(); }};
  };

  RpcMethods methods_;
  std::vector<std::shared_ptr<ServerCall>> kept_;
  Later later_;
  absl::Mutex mu_;
  std::shared_ptr<Probe> probe_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<RpcServer> server_;
};

grpc::ByteBuffer ToBuffer(const std::string& text) {
  const grpc::Slice slice(text);
  return grpc::ByteBuffer(&slice, 1);
}

std::string ToText(const grpc::ByteBuffer& buffer) {
  std::vector<grpc::Slice> slices;
  std::string text;
  if (buffer.Valid() && buffer.Dump(&slices).ok()) {
    for (const grpc::Slice& slice : slices) text.append(reinterpret_cast<const char*>(slice.begin()), slice.size());
  }
  return text;
}

// A unary call of the gRPC library.
struct Unary {
  Unary(const std::shared_ptr<grpc::Channel>& channel, const std::string& method, const std::string& message,
        const std::vector<std::pair<std::string, std::string>>& metadata = {},
        std::chrono::milliseconds timeout = std::chrono::seconds(30)) {
    grpc::GenericStub stub(channel);
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + timeout);
    for (const auto& [name, value] : metadata) context.AddMetadata(name, value);
    grpc::CompletionQueue queue;
    const grpc::ByteBuffer request = ToBuffer(message);
    auto call = stub.PrepareUnaryCall(&context, "/test.S/" + method, request, &queue);
    call->StartCall();
    grpc::ByteBuffer response;
    call->Finish(&response, &status, nullptr);
    void* tag;
    bool ok;
    queue.Next(&tag, &ok);
    answer = ToText(response);
  }

  grpc::Status status;
  std::string answer;
};

// A stream of the gRPC library, one step at a time.
class Stream {
 public:
  Stream(const std::shared_ptr<grpc::Channel>& channel, const std::string& method,
         std::chrono::milliseconds timeout = std::chrono::seconds(60))
      : stub_(channel) {
    context_.set_deadline(std::chrono::system_clock::now() + timeout);
    call_ = stub_.PrepareCall(&context_, "/test.S/" + method, &queue_);
    call_->StartCall(nullptr);
    Step();
  }
  bool Write(const std::string& message) {
    call_->Write(ToBuffer(message), nullptr);
    return Step();
  }
  // Begins a write; whether it has ended is asked for with Step().
  void StartWrite(const std::string& message) { call_->Write(ToBuffer(message), nullptr); }
  bool WritesDone() {
    call_->WritesDone(nullptr);
    return Step();
  }
  std::optional<std::string> Read() {
    grpc::ByteBuffer message;
    call_->Read(&message, nullptr);
    if (!Step()) return std::nullopt;
    return ToText(message);
  }
  grpc::Status Finish() {
    grpc::Status status;
    call_->Finish(&status, nullptr);
    Step();
    return status;
  }
  void Cancel() { context_.TryCancel(); }
  bool Step() {
    void* tag;
    bool ok = false;
    return queue_.Next(&tag, &ok) && ok;
  }
  // Whether a step ends within a tenth of a second.
  bool StepsSoon() {
    void* tag;
    bool ok = false;
    return queue_.AsyncNext(&tag, &ok, std::chrono::system_clock::now() + std::chrono::milliseconds(100)) ==
           grpc::CompletionQueue::GOT_EVENT;
  }

 private:
  grpc::GenericStub stub_;
  grpc::ClientContext context_;
  grpc::CompletionQueue queue_;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call_;
};

// --- Unary calls

TEST_F(RpcServerTest, AnswersOfEverySizeComeBackWhole) {
  Start();
  const auto channel = Dial();
  for (const size_t size : {0u, 1u, 100u, 16384u, 70000u, 300000u, static_cast<unsigned>(kMessageMax)}) {
    const std::string message(size, 'm');
    const Unary now(channel, "Echo", message);
    EXPECT_TRUE(now.status.ok()) << now.status.error_message();
    EXPECT_EQ(now.answer.size(), size);
    EXPECT_TRUE(now.answer == message);
    EXPECT_TRUE(Unary(channel, "EchoLater", message).answer == message);
  }
}

TEST_F(RpcServerTest, ABatchOfAnswersReachesMoreConnectionsThanItsScopeHolds) {
  constexpr size_t kConnections = BatchScope::kDeferredMax + 2;
  constexpr size_t kCalls = 3 * kConnections;
  std::vector<std::pair<std::shared_ptr<ServerCall>, std::string>> held;
  methods_.Add("test.S", "Hold", {.serve = [&](std::shared_ptr<ServerCall> call, std::string message) {
                 absl::MutexLock lock(&mu_);
                 held.emplace_back(std::move(call), std::move(message));
               }});
  Start();
  std::vector<std::shared_ptr<grpc::Channel>> channels;
  for (size_t i = 0; i < kConnections; ++i) channels.push_back(Dial());
  // The large answers fill their sockets, so the I/O thread has to send the rest.
  for (const size_t size : {size_t{1}, kMessageMax, size_t{1}}) {
    std::vector<std::jthread> callers;
    for (size_t i = 0; i < kCalls; ++i) {
      callers.emplace_back([&, i] {
        const std::string message(size, static_cast<char>('a' + i));
        EXPECT_TRUE(Unary(channels[i % kConnections], "Hold", message).answer == message) << "call " << i;
      });
    }
    const BatchScope batch;
    absl::MutexLock lock(&mu_);
    const auto all_are_held = [&] { return held.size() == kCalls; };
    ASSERT_TRUE(mu_.AwaitWithTimeout(absl::Condition(&all_are_held), kPatience));
    for (auto& [call, message] : std::exchange(held, {})) call->Finish(absl::OkStatus(), Payload(std::move(message)));
    EXPECT_FALSE(BatchScope::HasRoom());
  }
}

TEST_F(RpcServerTest, ErrorsKeepTheirCodeAndText) {
  Start();
  const auto channel = Dial();
  const Unary call(channel, "Fail", "100 % wrong: \"ü\"\n");
  EXPECT_EQ(call.status.error_code(), grpc::StatusCode::FAILED_PRECONDITION);
  EXPECT_EQ(call.status.error_message(), "100 % wrong: \"ü\"\n");
}

TEST_F(RpcServerTest, WhatIsNotServedIsNamed) {
  Start();
  const Unary call(Dial(), "Nothing", "");
  EXPECT_EQ(call.status.error_code(), grpc::StatusCode::UNIMPLEMENTED);
  EXPECT_EQ(call.status.error_message(), "unknown method Nothing for service test.S");
}

TEST_F(RpcServerTest, HeadersReachTheMethod) {
  Start();
  const auto channel = Dial();
  EXPECT_EQ(Unary(channel, "Headers", "", {{"hasleader", "true"}, {"token", "t1"}, {"other", "x"}}).answer,
            "true t1 timeout");
  EXPECT_EQ(Unary(channel, "Headers", "").answer, "- - timeout");
}

TEST_F(RpcServerTest, WhatIsTooLargeIsRefusedAndTheConnectionGoesOn) {
  Start();
  const auto channel = Dial();
  for (const size_t size : {kMessageMax + 1, size_t{64} << 20}) {
    const Unary call(channel, "Echo", std::string(size, 'm'));
    EXPECT_EQ(call.status.error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED);
    EXPECT_EQ(call.status.error_message(),
              absl::StrCat("grpc: received message larger than max (", size, " vs. ", kMessageMax, ")"));
  }
  EXPECT_EQ(Unary(channel, "Echo", "small").answer, "small");
}

TEST_F(RpcServerTest, RequestsMayBeCompressedWithGzip) {
  Start();
  const auto channel = DialWithCompression(GRPC_COMPRESS_GZIP);
  for (const size_t size : {size_t{0}, size_t{10}, size_t{100000}, kMessageMax}) {
    const Unary call(channel, "Echo", std::string(size, 'm'));
    EXPECT_TRUE(call.status.ok()) << call.status.error_message();
    EXPECT_TRUE(call.answer == std::string(size, 'm')) << size;
  }
  Stream stream(channel, "EchoStream");
  for (const char c : {'a', 'b', 'c'}) {
    ASSERT_TRUE(stream.Write(std::string(5000, c)));
    EXPECT_EQ(stream.Read(), std::string(5000, c));
  }
}

TEST_F(RpcServerTest, WhatBecomesTooLargeWhenUnpackedIsRefusedAndTheConnectionGoesOn) {
  Start();
  const auto channel = DialWithCompression(GRPC_COMPRESS_GZIP);
  const Unary call(channel, "Echo", std::string(200 << 20, 'm'));
  EXPECT_EQ(call.status.error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED);
  EXPECT_EQ(call.status.error_message(),
            absl::StrCat("grpc: received message after decompression larger than max ", kMessageMax));
  EXPECT_EQ(Unary(channel, "Echo", "small").answer, "small");
}

TEST_F(RpcServerTest, OtherCompressionIsRefusedByItsName) {
  Start();
  const Unary call(DialWithCompression(GRPC_COMPRESS_DEFLATE), "Echo", std::string(100000, 'm'));
  EXPECT_EQ(call.status.error_code(), grpc::StatusCode::UNIMPLEMENTED);
  EXPECT_EQ(call.status.error_message(), "grpc: Decompressor is not installed for grpc-encoding \"deflate\"");
}

TEST_F(RpcServerTest, MuchMetadataIsTaken) {
  Start();
  const auto channel = Dial();
  const auto call_with = [&](std::vector<std::pair<std::string, std::string>> metadata) {
    metadata.emplace_back("token", "t1");
    return Unary(channel, "Headers", "", metadata).answer;
  };
  EXPECT_EQ(call_with({{"one", std::string(100 << 10, 'v')}}), "- t1 timeout");
  std::vector<std::pair<std::string, std::string>> many;
  for (int i = 0; i < 100; ++i) many.emplace_back(absl::StrCat("name-", i), std::string(1000, 'v'));
  EXPECT_EQ(call_with(many), "- t1 timeout");
  EXPECT_EQ(call_with({}), "- t1 timeout");
}

TEST_F(RpcServerTest, ManyClientsGetTheirOwnAnswers) {
  Start({.threads = 2});
  constexpr int kThreads = 8;
  constexpr int kCalls = 200;
  std::vector<std::shared_ptr<grpc::Channel>> channels = {Dial(), Dial(), Dial()};
  std::atomic<int> wrong{0};
  std::vector<std::thread> threads;
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0; i < kCalls; ++i) {
        const std::string message = absl::StrCat(t, ":", i, std::string(static_cast<size_t>(i * 97 % 3000), 'x'));
        const char* const method = i % 3 == 0 ? "Echo" : "EchoLater";
        if (Unary(channels[static_cast<size_t>(i + t) % channels.size()], method, message).answer != message) ++wrong;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(wrong, 0);
}

TEST_F(RpcServerTest, ACallThatIsNotAnsweredEndsForItsClientAtItsDeadline) {
  Start();
  const auto channel = Dial();
  EXPECT_EQ(Unary(channel, "Never", "", {}, std::chrono::milliseconds(50)).status.error_code(),
            grpc::StatusCode::DEADLINE_EXCEEDED);
  EXPECT_EQ(Unary(channel, "Echo", "next").answer, "next");
}

// --- Streams

TEST_F(RpcServerTest, MessagesGoBothWaysInOrderUntilTheClientHasSaidAll) {
  Start();
  Stream stream(Dial(), "EchoStream");
  for (int i = 0; i < 200; ++i) {
    const std::string message(static_cast<size_t>(i * i), static_cast<char>('a' + i % 26));
    ASSERT_TRUE(stream.Write(message));
    ASSERT_EQ(stream.Read(), message);
  }
  stream.WritesDone();
  EXPECT_EQ(stream.Read(), std::nullopt);
  EXPECT_TRUE(stream.Finish().ok());
}

TEST_F(RpcServerTest, MessagesThatNobodyAsksForWaitInTheClient) {
  Start();
  Stream stream(Dial(), "Probe");
  const auto probe = AwaitProbe();
  // More than a window; the first one is taken in whole, whatever its size, to be there when it is asked for.
  ASSERT_TRUE(stream.Write(std::string(700000, '1')));
  int written = 0;
  while (written < 100) {
    stream.StartWrite(std::string(100000, '2'));
    if (!stream.StepsSoon()) break;
    ++written;
  }
  EXPECT_LT(written, 100);
  std::thread reader([&] {
    for (int i = 0; i < written + 2; ++i) {
      probe->call().Read();
      ASSERT_TRUE(probe->AwaitMessages(static_cast<size_t>(i) + 1));
    }
  });
  EXPECT_TRUE(stream.Step());
  reader.join();
  probe->call().Read();
  stream.WritesDone();
  EXPECT_TRUE(probe->AwaitHalfClose());
  probe->call().Finish(absl::OkStatus());
  EXPECT_TRUE(stream.Finish().ok());
  EXPECT_TRUE(probe->AwaitClosed());
}

TEST_F(RpcServerTest, WhatTheClientDoesNotReadIsBoundedAndGoesOnWhenItDoes) {
  Start();
  Stream stream(Dial(), "Probe");
  const auto probe = AwaitProbe();
  const auto held = std::make_shared<int>(0);
  int sent = 0;
  bool room = true;
  const auto send = [&] {
    Payload message(absl::StrCat(sent, std::string(20000, 'x')));
    message.held = held;
    room = probe->call().Send(std::move(message), false);
    ++sent;
  };
  while (room) send();
  // Until the connection and the client's windows are full, too: nobody reads.
  while (sent < 5000 && probe->AwaitRoom(absl::Milliseconds(300))) {
    do send();
    while (room);
  }
  EXPECT_LT(sent, 1000);
  for (int i = 0; i < sent; ++i) ASSERT_EQ(stream.Read(), absl::StrCat(i, std::string(20000, 'x')));
  probe->call().Finish(absl::OkStatus());
  EXPECT_EQ(stream.Read(), std::nullopt);
  EXPECT_TRUE(stream.Finish().ok());
  EXPECT_TRUE(probe->AwaitClosed());
  EXPECT_EQ(held.use_count(), 1);
}

TEST_F(RpcServerTest, AClientThatCancelsIsHeard) {
  Start();
  Stream stream(Dial(), "Probe");
  const auto probe = AwaitProbe();
  stream.Cancel();
  EXPECT_TRUE(probe->AwaitClosed());
  EXPECT_EQ(stream.Finish().error_code(), grpc::StatusCode::CANCELLED);
  probe->call().Finish(absl::OkStatus());  // Too late, and no harm.
  EXPECT_FALSE(probe->call().Send(Payload(std::string(100000, 'x')), false));
}

TEST_F(RpcServerTest, ALostConnectionEndsItsCalls) {
  Start();
  auto channel = Dial();
  auto stream = std::make_unique<Stream>(channel, "Probe");
  const auto probe = AwaitProbe();
  stream->Cancel();
  stream->Finish();
  stream.reset();
  channel.reset();
  EXPECT_TRUE(probe->AwaitClosed());
}

TEST_F(RpcServerTest, AnErrorEndsAStreamBehindWhatWasSent) {
  Start();
  Stream stream(Dial(), "Serve");
  ASSERT_TRUE(stream.Write("go"));
  const auto probe = AwaitProbe();
  probe->call().Send(Payload("1"), true);
  probe->call().Send(Payload("2"), true);
  probe->call().Finish(absl::UnavailableError("etcdserver: no leader"));
  EXPECT_EQ(stream.Read(), "1");
  EXPECT_EQ(stream.Read(), "2");
  EXPECT_EQ(stream.Read(), std::nullopt);
  const grpc::Status status = stream.Finish();
  EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE);
  EXPECT_EQ(status.error_message(), "etcdserver: no leader");
  EXPECT_TRUE(probe->AwaitClosed());
}

TEST_F(RpcServerTest, AnAbortedStreamEndsAtOnce) {
  Start();
  Stream stream(Dial(), "Probe");
  const auto probe = AwaitProbe();
  while (probe->call().Send(Payload(std::string(60000, 'x')), false)) {
  }
  probe->call().Abort();
  EXPECT_TRUE(probe->AwaitClosed());
  while (stream.Read().has_value()) {
  }
  EXPECT_FALSE(stream.Finish().ok());
}

// --- The end

TEST_F(RpcServerTest, WhatIsOpenWhenTheServerStopsIsUnavailable) {
  Start();
  const auto channel = Dial();
  Stream stream(channel, "Probe");
  const auto probe = AwaitProbe();
  std::thread unanswered(
      [&] { EXPECT_EQ(Unary(channel, "Never", "").status.error_code(), grpc::StatusCode::UNAVAILABLE); });
  EXPECT_EQ(Unary(channel, "Echo", "behind it").answer, "behind it");
  server_->Stop();
  EXPECT_TRUE(probe->AwaitClosed());
  EXPECT_EQ(stream.Finish().error_code(), grpc::StatusCode::UNAVAILABLE);
  unanswered.join();
}

TEST_F(RpcServerTest, WhatWasAnsweredBeforeTheEndArrives) {
  Start();
  Stream stream(Dial(), "Probe");
  const auto probe = AwaitProbe();
  probe->call().Finish(absl::UnavailableError("etcdserver: server stopped"));
  server_->Stop();
  EXPECT_EQ(stream.Finish().error_message(), "etcdserver: server stopped");
}

// Though the client takes its time, and its windows are smaller than the answer.
TEST_F(RpcServerTest, ALargeAnswerThatIsOnItsWayWhenTheServerStopsArrivesWhole) {
  Start();
  Stream stream(Dial(), "Probe");
  const auto probe = AwaitProbe();
  const std::string answer(20 << 20, 'x');
  probe->call().Finish(absl::OkStatus(), Payload(answer));
  std::thread reads([&] {
    EXPECT_EQ(stream.Read().value_or("").size(), answer.size());
    EXPECT_TRUE(stream.Finish().ok());
  });
  server_->Stop();
  reads.join();
}

TEST_F(RpcServerTest, AConnectionThatComesAfterTheEndIsClosed) {
  Start();
  server_->Stop();
  const int end = Connect();
  char byte;
  EXPECT_EQ(recv(end, &byte, 1, 0), 0);
  close(end);
}

// --- Bytes of one's own making

// A client that is nothing but a socket.
class Raw {
 public:
  explicit Raw(int fd) : fd_(fd) {}
  ~Raw() { close(fd_); }

  void Send(const std::string& bytes) { (void)!write(fd_, bytes.data(), bytes.size()); }
  static std::string Hello() { return std::string(NGHTTP2_CLIENT_MAGIC) + Frame(NGHTTP2_SETTINGS, 0, 0, ""); }
  static std::string Frame(uint8_t type, uint8_t flags, uint32_t stream, const std::string& payload) {
    std::string frame;
    for (int shift = 16; shift >= 0; shift -= 8) frame.push_back(static_cast<char>(payload.size() >> shift));
    frame.push_back(static_cast<char>(type));
    frame.push_back(static_cast<char>(flags));
    for (int shift = 24; shift >= 0; shift -= 8) frame.push_back(static_cast<char>(stream >> shift));
    return frame + payload;
  }
  static std::string PingFrame() { return Frame(NGHTTP2_PING, 0, 0, "12345678"); }
  static std::string Headers(const std::string& method, uint8_t stream = 1) {
    std::string headers;
    for (const auto& [name, value] :
         std::vector<std::pair<std::string, std::string>>{{":method", "POST"},
                                                          {":scheme", "http"},
                                                          {":path", "/test.S/" + method},
                                                          {"content-type", "application/grpc"}}) {
      headers += '\0';  // A literal (RFC 7541, section 6.2.2).
      headers += static_cast<char>(name.size()) + name;
      headers += static_cast<char>(value.size()) + value;
    }
    return Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, stream, headers);
  }
  static std::string Message(const std::string& message, uint8_t stream = 1) {
    return Frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream,
                 std::string(GrpcPrefix(message.size()).view()) + message);
  }

  // Everything until the server closes.
  std::string ReadToEnd() {
    std::string all;
    char chunk[4096];
    for (ssize_t size; AwaitInput() && (size = read(fd_, chunk, sizeof chunk)) > 0;) {
      all.append(chunk, static_cast<size_t>(size));
    }
    return all;
  }
  // Until `text` has come.
  bool ReadUntil(const std::string& text) {
    char chunk[4096];
    while (seen_.find(text) == std::string::npos) {
      ssize_t size = 0;
      if (!AwaitInput() || (size = read(fd_, chunk, sizeof chunk)) <= 0) return false;
      seen_.append(chunk, static_cast<size_t>(size));
    }
    return true;
  }

 private:
  bool AwaitInput() {
    pollfd wait{.fd = fd_, .events = POLLIN, .revents = 0};
    const bool is_readable = poll(&wait, 1, 30000) == 1;
    EXPECT_TRUE(is_readable) << "the server has neither sent anything nor closed the connection";
    return is_readable;
  }

  const int fd_;
  std::string seen_;
};

TEST_F(RpcServerTest, RandomBytesCloseTheirConnectionAndNothingElse) {
  Start();
  const auto channel = Dial();
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(absl::StrCat("seed ", seed));
  std::mt19937_64 random(seed);
  for (int round = 0; round < 50; ++round) {
    std::string bytes(1 + random() % 70000, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random());
    Raw raw(Connect());
    if (round % 2 == 0) raw.Send(Raw::Hello());
    std::thread sender([&] {
      raw.Send(bytes);
      raw.Send(std::string(1u << 20, '\xff'));  // Whatever it waited for has come now, and is wrong.
    });
    raw.ReadToEnd();
    sender.join();
    ASSERT_EQ(Unary(channel, "Echo", "still here").answer, "still here");
  }
}

TEST_F(RpcServerTest, WhoSaysGoodbyeAndReadsSlowlyGetsItsLastAnswerWhole) {
  Start();
  // Less than the answer, which is handed to the socket in one piece.
  Raw raw(Connect({}, /*send_room=*/4096));
  const std::string message(15000, 'm');
  raw.Send(Raw::Hello() + Raw::Headers("Echo") + Raw::Frame(NGHTTP2_GOAWAY, 0, 0, std::string(8, '\0')) +
           Raw::Message(message));
  EXPECT_THAT(raw.ReadToEnd(), HasSubstr(message));
}

TEST_F(RpcServerTest, ABatchOfAnswersFromAnotherThreadLeavesInOneFrame) {
  // The I/O thread waits in serve() until all are produced.
  const auto serve = [this](std::shared_ptr<ServerCall> call, const std::string&) {
    std::thread([&call] {
      for (const char* answer : {"a", "b", "c"}) call->Send(Payload(answer), /*more_follows=*/false);
    }).join();
    kept_.push_back(std::move(call));
  };
  methods_.Add("test.S", "Batch", {.client_streams = true, .lasts = true, .answers_in_batches = true, .serve = serve});
  Start();
  Raw raw(Connect());
  raw.Send(Raw::Hello() + Raw::Headers("Batch"));
  const std::string prefix(GrpcPrefix(1).view());
  EXPECT_TRUE(raw.ReadUntil(Raw::Frame(NGHTTP2_DATA, 0, 1, prefix + "a" + prefix + "b" + prefix + "c")));
}

// Frozen, or gone without a word: it cannot even be told.
TEST_F(RpcServerTest, ACallEndsWhenItsClientReadsNothing) {
  Start({.unread_timeout = absl::Milliseconds(100)});
  Raw raw(Connect({}, /*send_room=*/4096));
  raw.Send(Raw::Hello() + Raw::Headers("Serve") + Raw::Message("go"));
  const auto probe = AwaitProbe();
  const auto held = std::make_shared<int>(0);
  Payload message(std::string(1 << 20, 'x'));
  message.held = held;
  EXPECT_FALSE(probe->call().Send(std::move(message), false));
  EXPECT_TRUE(probe->AwaitClosed());
  EXPECT_EQ(held.use_count(), 1);
}

TEST_F(RpcServerTest, ACallEndsWhenItsClientStopsAmidAMessage) {
  Start({.unread_timeout = absl::Milliseconds(100)});
  Raw raw(Connect());
  raw.Send(Raw::Hello() + Raw::Headers("Echo") +
           Raw::Frame(NGHTTP2_DATA, 0, 1, std::string(GrpcPrefix(5).view()) + "part"));
  EXPECT_TRUE(raw.ReadUntil(Raw::Frame(NGHTTP2_RST_STREAM, 0, 1, {'\0', '\0', '\0', NGHTTP2_CANCEL})));
}

TEST_F(RpcServerTest, BytesThatWereReadBeforeAreTheFirst) {
  Start();
  Raw raw(Connect(Raw::Hello() + Raw::PingFrame()));
  EXPECT_TRUE(raw.ReadUntil("12345678"));
}

TEST_F(RpcServerTest, WhoPingsTooOftenIsSentAway) {
  Start();
  Raw raw(Connect());
  raw.Send(Raw::Hello());
  for (int i = 0; i < 4; ++i) raw.Send(Raw::PingFrame());
  EXPECT_THAT(raw.ReadToEnd(), HasSubstr("too_many_pings"));
}

TEST_F(RpcServerTest, ASilentConnectionIsAskedForASignOfLifeAndThenClosed) {
  Start({.keepalive_interval = absl::Milliseconds(20), .keepalive_timeout = absl::Milliseconds(20)});
  Raw raw(Connect());
  raw.Send(Raw::Hello());
  const std::string all = raw.ReadToEnd();
  EXPECT_THAT(all, HasSubstr(Raw::Frame(NGHTTP2_PING, 0, 0, std::string(8, '\0'))));
}

TEST_F(RpcServerTest, WhoBeginsLikeAClientAndSaysNothingMoreIsClosedSooner) {
  Start({.keepalive_interval = absl::Hours(1), .keepalive_timeout = absl::Milliseconds(20)});
  Raw raw(Connect(std::string(NGHTTP2_CLIENT_MAGIC).substr(0, 14)));
  raw.ReadToEnd();
}

TEST_F(RpcServerTest, HeadersWithoutAnEndEndTheirConnection) {
  Start();
  Raw raw(Connect());
  constexpr uint8_t kNoFlags = 0;
  const std::string field("\x00\x01x\x01y", 5);  // A literal, "x: y".
  std::string bytes = Raw::Hello() + Raw::Frame(NGHTTP2_HEADERS, kNoFlags, 1, field);
  const std::string more = Raw::Frame(NGHTTP2_CONTINUATION, kNoFlags, 1, field);
  while (bytes.size() < (129u << 10)) bytes += more;  // The server collects up to 128 KiB.
  raw.Send(bytes);
  raw.ReadToEnd();
  EXPECT_EQ(Unary(Dial(), "Echo", "still here").answer, "still here");
}

TEST_F(RpcServerTest, WhoAnswersIsNotClosed) {
  Start({.keepalive_interval = absl::Milliseconds(20), .keepalive_timeout = absl::Seconds(30)});
  const std::string ping = Raw::Frame(NGHTTP2_PING, 0, 0, std::string(8, '\0'));
  Raw raw(Connect());
  raw.Send(Raw::Hello());
  std::string pings;
  for (int i = 0; i < 3; ++i) {
    pings += ping;
    EXPECT_TRUE(raw.ReadUntil(ping));
    raw.Send(Raw::Frame(NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, std::string(8, '\0')));
  }
}

// A client of HTTP/2 that says what it likes in its one request.
class OneRequest {
 public:
  OneRequest(int fd, const std::vector<std::pair<std::string, std::string>>& headers) : fd_(fd) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, &OneRequest::OnHeader);
    nghttp2_option* option = nullptr;
    nghttp2_option_new(&option);
    nghttp2_option_set_max_send_header_block_length(option, 1u << 20);
    nghttp2_session_client_new2(&session_, callbacks, this, option);
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, nullptr, 0);
    std::vector<nghttp2_nv> fields;
    for (const auto& [name, value] : headers) {
      fields.push_back({reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
                        reinterpret_cast<uint8_t*>(const_cast<char*>(value.data())), name.size(), value.size(),
                        NGHTTP2_NV_FLAG_NONE});
    }
    nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), nullptr, nullptr);
    SendAll();
  }
  ~OneRequest() {
    nghttp2_session_del(session_);
    close(fd_);
  }

  // The answer's header of this name, once it is there.
  std::string Await(const std::string& name) {
    while (!answer_.contains(name)) {
      uint8_t chunk[4096];
      pollfd wait{.fd = fd_, .events = POLLIN, .revents = 0};
      if (poll(&wait, 1, 30000) != 1) return "nothing came";
      const ssize_t size = read(fd_, chunk, sizeof chunk);
      if (size <= 0 || nghttp2_session_mem_recv(session_, chunk, static_cast<size_t>(size)) < 0) return "closed";
      SendAll();
    }
    return answer_[name];
  }

 private:
  static int OnHeader(nghttp2_session*, const nghttp2_frame*, const uint8_t* name, size_t name_size,
                      const uint8_t* value, size_t value_size, uint8_t, void* user) {
    static_cast<OneRequest*>(user)->answer_[std::string(reinterpret_cast<const char*>(name), name_size)] =
        std::string(reinterpret_cast<const char*>(value), value_size);
    return 0;
  }
  void SendAll() {
    const uint8_t* bytes = nullptr;
    for (ssize_t size; (size = nghttp2_session_mem_send(session_, &bytes)) > 0;) {
      (void)!write(fd_, bytes, static_cast<size_t>(size));
    }
  }

  const int fd_;
  nghttp2_session* session_ = nullptr;
  std::map<std::string, std::string> answer_;
};

TEST_F(RpcServerTest, RequestsThatAreNoCallsAreToldSo) {
  Start();
  using Headers = std::vector<std::pair<std::string, std::string>>;
  const Headers post = {{":method", "POST"}, {":scheme", "http"}, {":path", "/test.S/Echo"}, {":authority", "a"}};
  const auto with = [](Headers headers, const Headers& more) {
    headers.insert(headers.end(), more.begin(), more.end());
    return headers;
  };
  struct Case {
    Headers headers;
    std::string http_status, code, text;
  };
  std::string encoded;
  while (encoded.size() < 3 * (2048 - std::string_view("malformed method name: \"/").size())) encoded += "%25";
  const Case cases[] = {
      {{{":method", "GET"}, {":scheme", "http"}, {":path", "/"}, {":authority", "a"}},
       "405",
       "13",
       "a call is a POST, not a GET"},
      {with(post, {{"content-type", "text/html"}}), "415", "3", "invalid gRPC request content-type \"text/html\""},
      {with(post, {{"content-type", "application/grpcx"}}), "415", "3",
       "invalid gRPC request content-type \"application/grpcx\""},
      {with(post, {{"content-type", "application/grpc"}, {"grpc-timeout", "soon"}}), "400", "13",
       "malformed grpc-timeout: soon"},
      {with(post,
            {{"content-type", "application/grpc"}, {"token", std::string(80000, 't')}, {"x", std::string(60000, 'x')}}),
       "431", "8", "grpc: received headers larger than max (140308 vs. 131072)"},
      // Three times as long when it is sent back, which no client would take.
      {{{":method", "POST"},
        {":scheme", "http"},
        {":path", "/" + std::string(30000, '%')},
        {":authority", "a"},
        {"content-type", "application/grpc"}},
       "200",
       "12",
       "malformed method name: \"/" + encoded},
      {with(post, {{"content-type", "application/grpc+proto"}}), "200", "13",
       "the client ended the call before its request was complete"},
  };
  for (const Case& tried : cases) {
    OneRequest request(Connect(), tried.headers);
    EXPECT_EQ(request.Await("grpc-message"), tried.text);
    EXPECT_EQ(request.Await("grpc-status"), tried.code);
    EXPECT_EQ(request.Await(":status"), tried.http_status);
  }
  EXPECT_EQ(Unary(Dial(), "Echo", "still here").answer, "still here");
}

// As etcd's Go client says it, of 3.5.0 and of 3.4 for a Unix socket.
TEST_F(RpcServerTest, WhomAClientMeansToSpeakToIsItsOwnAffair) {
  Start();
  for (const char* authority : {"#initially=[http://127.0.0.1:2379;http://127.0.0.1:22379]", "/run/member.sock", ""}) {
    OneRequest request(Connect(), {{":method", "POST"},
                                   {":scheme", "http"},
                                   {":path", "/test.S/Nothing"},
                                   {":authority", authority},
                                   {"content-type", "application/grpc"}});
    EXPECT_EQ(request.Await("grpc-message"), "unknown method Nothing for service test.S") << authority;
  }
}

}  // namespace
}  // namespace keel::server
