#include "server/transport/rpc/client_connection.h"
#include "base/check.h"

#include <arpa/inet.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "base/clock.h"
#include "proto/raft.grpc.pb.h"
#include "server/transport/rpc/rpc_channel.h"
#include "server/transport/rpc/rpc_server.h"
#include "tests/unit/server/cluster/peer/fake_names.h"
#include "tests/unit/server/cluster/peer/fakes.h"

namespace keel::server {
namespace {

// Records a call's events, which may still arrive after the test has ended. Thread-safe.
class Heard {
 public:
  ClientConnection::CallEvents events() {
    return {.message =
                [told = told_](const std::string& bytes) {
                  raftpb::PeerAck ack;
                  EXPECT_TRUE(ack.ParseFromString(bytes));
                  absl::MutexLock lock(&told->mu);
                  told->messages.push_back(ack.reason());
                },
            .written =
                [told = told_](bool ok) {
                  absl::MutexLock lock(&told->mu);
                  told->written.push_back(ok);
                },
            .ended =
                [told = told_](const absl::Status& status) {
                  absl::MutexLock lock(&told->mu);
                  told->end = status;
                }};
  }

  std::vector<std::string> AwaitMessages(size_t count) {
    absl::MutexLock lock(&told_->mu);
    auto enough = [this, count]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(told_->mu) {
      return told_->messages.size() >= count || told_->end.has_value();
    };
    told_->mu.AwaitWithTimeout(absl::Condition(&enough), kGenerous);
    return told_->messages;
  }
  std::vector<bool> AwaitWritten(size_t count) {
    absl::MutexLock lock(&told_->mu);
    auto enough = [this, count]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(told_->mu) { return told_->written.size() >= count; };
    told_->mu.AwaitWithTimeout(absl::Condition(&enough), kGenerous);
    return told_->written;
  }
  absl::Status AwaitEnd() {
    absl::MutexLock lock(&told_->mu);
    auto ended = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(told_->mu) { return told_->end.has_value(); };
    if (!told_->mu.AwaitWithTimeout(absl::Condition(&ended), kGenerous)) return absl::DeadlineExceededError("no end");
    return *told_->end;
  }

 private:
  struct Told {
    absl::Mutex mu;
    std::vector<std::string> messages ABSL_GUARDED_BY(mu);
    std::vector<bool> written ABSL_GUARDED_BY(mu);
    std::optional<absl::Status> end ABSL_GUARDED_BY(mu);
  };
  const std::shared_ptr<Told> told_ = std::make_shared<Told>();
};

// Implements the peer stream with the gRPC library. It answers each frame with the frame's number of messages, and
// refuses a hello from member 99.
class CountingService final : public raftpb::RaftTransport::Service {
  grpc::Status Stream(grpc::ServerContext*,
                      grpc::ServerReaderWriter<raftpb::PeerAck, raftpb::PeerFrame>* stream) override {
    raftpb::PeerFrame frame;
    while (stream->Read(&frame)) {
      raftpb::PeerAck ack;
      ack.set_reason(std::to_string(frame.messages_size()));
      stream->Write(ack);
      if (frame.hello().from() == 99) return {grpc::StatusCode::FAILED_PRECONDITION, "not you, 99 %"};
    }
    return grpc::Status::OK;
  }
};

raftpb::PeerFrame FrameOf(int messages) {
  raftpb::PeerFrame frame;
  for (int i = 0; i < messages; ++i) frame.add_messages()->set_from(1);
  return frame;
}

constexpr char kStream[] = "/keel.raftpb.RaftTransport/Stream";

class ClientConnectionTest : public ::testing::Test {
 protected:
  std::unique_ptr<grpc::Server> StartGrpcServer(const Url& url) {
    grpc::ServerBuilder builder;
    builder.AddListeningPort(url.Target(), grpc::InsecureServerCredentials());
    builder.RegisterService(&service_);
    return builder.BuildAndStart();
  }

  // Listens and accepts, but never sends anything.
  static int ListenSilently(const Url& url) {
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    KEEL_CHECK(fd >= 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(url.port);
    EXPECT_EQ(bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    EXPECT_EQ(listen(fd, 1), 0);
    return fd;
  }

  static ClientCall::Written Write(ClientCall& call, const raftpb::PeerFrame& frame) {
    return call.Write(Payload(frame.SerializeAsString()));
  }

  CountingService service_;
  ClientIo io_{"test-io"};
};

TEST_F(ClientConnectionTest, GrpcsOwnServerUnderstandsIt) {
  const Url url = FreeUrl();
  const auto server = StartGrpcServer(url);
  ASSERT_NE(server, nullptr);
  Heard heard;
  const auto connection = ClientConnection::Dial(&io_, url, {.is_marked = true});
  const auto call = connection->Begin(kStream, std::nullopt, heard.events());
  ASSERT_NE(Write(*call, FrameOf(3)), ClientCall::Written::kFailed);
  EXPECT_EQ(heard.AwaitMessages(1), std::vector<std::string>{"3"});
  for (int i = 0; i < 100; ++i) {
    ASSERT_NE(Write(*call, FrameOf(i)), ClientCall::Written::kFailed);
    ASSERT_EQ(heard.AwaitMessages(static_cast<size_t>(i) + 2).back(), std::to_string(i));
  }
  connection->Close();
  EXPECT_TRUE(absl::IsCancelled(heard.AwaitEnd()));
  EXPECT_EQ(Write(*call, FrameOf(1)), ClientCall::Written::kFailed);
  EXPECT_EQ(connection->Begin(kStream, std::nullopt, heard.events()), nullptr);
}

TEST_F(ClientConnectionTest, ManyCallsShareAConnection) {
  const Url url = FreeUrl();
  const auto server = StartGrpcServer(url);
  ASSERT_NE(server, nullptr);
  const auto connection = ClientConnection::Dial(&io_, url, {});
  std::vector<Heard> heard(20);
  std::vector<std::shared_ptr<ClientCall>> calls;
  for (size_t i = 0; i < heard.size(); ++i) {
    calls.push_back(connection->Begin(kStream, std::nullopt, heard[i].events()));
    calls.back()->Write(Payload(FrameOf(static_cast<int>(i)).SerializeAsString()), /*is_last=*/true);
  }
  for (size_t i = 0; i < heard.size(); ++i) {
    EXPECT_EQ(heard[i].AwaitEnd(), absl::OkStatus());
    EXPECT_EQ(heard[i].AwaitMessages(1), std::vector<std::string>{std::to_string(i)});
  }
  EXPECT_TRUE(connection->is_usable());
}

TEST_F(ClientConnectionTest, TheStatusOfGrpcsOwnServerArrives) {
  const Url url = FreeUrl();
  const auto server = StartGrpcServer(url);
  ASSERT_NE(server, nullptr);
  raftpb::PeerFrame hello = FrameOf(0);
  hello.mutable_hello()->set_from(99);
  Heard heard;
  const auto connection = ClientConnection::Dial(&io_, url, {});
  const auto call = connection->Begin(kStream, std::nullopt, heard.events());
  Write(*call, hello);
  EXPECT_EQ(heard.AwaitEnd(), absl::FailedPreconditionError("not you, 99 %"));
  EXPECT_EQ(heard.AwaitMessages(1), std::vector<std::string>{"0"});
}

TEST_F(ClientConnectionTest, ACallEndsAtItsDeadlineOrWhenItIsCancelled) {
  const Url url = FreeUrl();
  const auto server = StartGrpcServer(url);
  ASSERT_NE(server, nullptr);
  const auto connection = ClientConnection::Dial(&io_, url, {});
  Heard late;
  Heard cancelled;
  const auto first = connection->Begin(kStream, absl::Milliseconds(20), late.events());
  const auto second = connection->Begin(kStream, absl::Hours(1), cancelled.events());
  EXPECT_TRUE(absl::IsDeadlineExceeded(late.AwaitEnd()));
  second->Cancel();
  EXPECT_TRUE(absl::IsCancelled(cancelled.AwaitEnd()));
  EXPECT_TRUE(connection->is_usable());
}

TEST_F(ClientConnectionTest, NobodyThereIsSaidAtOnce) {
  Heard heard;
  // Begin the call before Start(), because dialling may fail at once.
  const auto connection = std::make_shared<ClientConnection>(&io_, FreeUrl(), ClientConnection::Options());
  const auto call = connection->Begin(kStream, std::nullopt, heard.events());
  Write(*call, FrameOf(0));
  connection->Start();
  const absl::Status end = heard.AwaitEnd();
  EXPECT_TRUE(absl::IsUnavailable(end)) << end;
  EXPECT_EQ(heard.AwaitWritten(1), std::vector<bool>{false});
}

TEST_F(ClientConnectionTest, AnAddressNeedsNoResolver) {
  const Url url = FreeUrl();
  Heard heard;
  FakeNames names;
  names.Hang(url.host);
  const auto connection = std::make_shared<ClientConnection>(&io_, url, ClientConnection::Options());
  const auto call = connection->Begin(kStream, std::nullopt, heard.events());
  connection->Start();
  const absl::Status end = heard.AwaitEnd();
  EXPECT_TRUE(absl::IsUnavailable(end)) << end;
}

TEST_F(ClientConnectionTest, WhoAcceptsAndSaysNothingIsGivenUp) {
  const Url url = FreeUrl();
  const int listener = ListenSilently(url);
  Heard heard;
  const auto connection = ClientConnection::Dial(&io_, url, {.answer_timeout = absl::Milliseconds(50)});
  const auto call = connection->Begin(kStream, std::nullopt, heard.events());
  EXPECT_EQ(heard.AwaitEnd(), absl::UnavailableError("no answer in time"));
  close(listener);
}

TEST_F(ClientConnectionTest, WhoDoesNotAnswerAPingIsGivenUp) {
  const Url url = FreeUrl();
  const int listener = ListenSilently(url);
  Heard heard;
  const auto connection = ClientConnection::Dial(
      &io_, url, {.ping_interval = absl::Milliseconds(20), .ping_timeout = absl::Milliseconds(20)});
  const auto call = connection->Begin(kStream, std::nullopt, heard.events());
  const int accepted = accept(listener, nullptr, nullptr);
  const std::string settings(std::string_view("\0\0\0\x04\0\0\0\0\0", 9));
  ASSERT_EQ(write(accepted, settings.data(), settings.size()), static_cast<ssize_t>(settings.size()));
  EXPECT_EQ(heard.AwaitEnd(), absl::UnavailableError("no answer to a ping"));
  close(accepted);
  close(listener);
}

// A large write waits while the server does not read, and completes once the server reads.
TEST_F(ClientConnectionTest, AWriteThatDoesNotFitIsDoneLater) {
  const Url url = FreeUrl();
  const int listener = ListenSilently(url);
  RpcMethods methods;
  methods.Add("keel.raftpb.RaftTransport", "Stream",
              {.serve = [](const std::shared_ptr<ServerCall>& call, const std::string& message) {
                raftpb::PeerAck ack;
                ack.set_reason(std::to_string(message.size()));
                call->Finish(absl::OkStatus(), Payload(ack.SerializeAsString()));
              }});
  const auto server = RpcServer::Start({.session = {.message_bytes_max = 64u << 20}}, &methods);
  Heard heard;
  const auto connection = ClientConnection::Dial(&io_, url, {.answer_timeout = kGenerous});
  const auto call = connection->Begin(kStream, std::nullopt, heard.events());
  raftpb::PeerFrame large;
  large.mutable_hello()->add_peer_urls(std::string(32u << 20, 'a'));
  ASSERT_EQ(Write(*call, large), ClientCall::Written::kLater);
  const int accepted = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
  server->TakeOver(Connection(accepted), "");
  EXPECT_EQ(heard.AwaitMessages(1), std::vector<std::string>{std::to_string(large.ByteSizeLong())});
  EXPECT_EQ(heard.AwaitWritten(1), std::vector<bool>{true});
  close(listener);
}

// --- RpcChannel, which reconnects.

TEST_F(ClientConnectionTest, AChannelFindsItsServerAgainAtAnyOfItsUrls) {
  const Url urls[] = {FreeUrl(), FreeUrl()};
  RpcChannel channel(&io_, {urls[0], urls[1]}, {});
  const auto ask = [&] {
    Heard heard;
    const auto call = channel.Begin(kStream, Clock::Real().Now() + kGenerous, heard.events());
    call->Write(Payload(FrameOf(7).SerializeAsString()), /*is_last=*/true);
    return heard.AwaitEnd();
  };
  for (const Url& url : urls) {
    const auto server = StartGrpcServer(url);
    ASSERT_NE(server, nullptr);
    absl::Status status = ask();
    // Retry, because an attempt may meet the previous server's GOAWAY, or the URL at which nobody listens.
    for (int i = 0; i < 3 && !status.ok(); ++i) status = ask();
    EXPECT_EQ(status, absl::OkStatus()) << url.ToString();
  }
}

}  // namespace
}  // namespace keel::server
