// Tests ClientSession against the server's RpcSession.

#include "server/transport/rpc/client_session.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "server/transport/rpc/rpc_session.h"
#include "tests/support/seed.h"

namespace keel::server {
namespace {

constexpr char kEcho[] = "/test.S/Stream";

template <typename Session>
std::string AllOutput(Session& session) {
  std::string out;
  while (true) {
    std::string piece;
    EXPECT_TRUE(session.TakeOutput(&piece).ok());
    if (piece.empty()) return out;
    out += piece;
  }
}

class ClientSessionTest : public ::testing::Test {
 protected:
  ClientSessionTest() {
    methods_.Add("test.S", "Stream", {.client_streams = true, .lasts = true, .serve = nullptr});
    Restart();
  }

  void Restart() {
    client_.emplace(ClientSession::Options{.authority = "127.0.0.1:1", .message_bytes_max = 1 << 20});
    server_.emplace(RpcSession::Options{.message_bytes_max = 1 << 20}, &methods_, &part_bytes_);
    at_server_.clear();
    at_client_.clear();
    end_.reset();
  }

  // Moves bytes in both directions, at most `piece` at a time, until neither side has output.
  void Exchange(size_t piece = SIZE_MAX) {
    while (true) {
      const std::string there = AllOutput(*client_);
      const std::string back = AllOutput(*server_);
      if (there.empty() && back.empty()) return;
      for (size_t i = 0; i < there.size(); i += std::min(piece, there.size() - i)) {
        ASSERT_TRUE(server_->Receive(std::string_view(there).substr(i, piece), absl::UnixEpoch()).ok());
        NoteAtServer();
      }
      for (size_t i = 0; i < back.size(); i += std::min(piece, back.size() - i)) {
        ASSERT_TRUE(client_->Receive(std::string_view(back).substr(i, piece)).ok());
      }
      std::vector<ClientSession::Event> events;
      client_->TakeEvents(&events);
      for (ClientSession::Event& event : events) {
        if (event.kind == ClientSession::Event::Kind::kEnded) {
          EXPECT_FALSE(end_.has_value());
          end_ = event.status;
        } else {
          at_client_.push_back(std::move(event.message));
        }
      }
    }
  }

  void NoteAtServer() {
    std::vector<RpcSession::Event> events;
    server_->TakeEvents(&events);
    for (RpcSession::Event& event : events) {
      if (event.kind == RpcSession::Event::Kind::kCall) {
        call_ = event.call;
        timeout_ = event.headers.timeout;
      }
      if (event.kind != RpcSession::Event::Kind::kMessage) continue;
      at_server_.push_back(std::move(event.message));
      server_->Taken(event.call);
    }
  }

  void Send(int32_t call, const std::string& text, bool is_last = false) {
    client_->Send(call, Payload(text), is_last);
  }

  RpcMethods methods_;
  std::atomic<size_t> part_bytes_{0};
  std::optional<ClientSession> client_;
  std::optional<RpcSession> server_;
  int32_t call_ = 0;  // The call's id at the server.
  std::optional<absl::Duration> timeout_;
  std::vector<std::string> at_server_, at_client_;
  std::optional<absl::Status> end_;
};

TEST_F(ClientSessionTest, MessagesComeWholeAndInOrderHoweverTheBytesAreCut) {
  for (const size_t piece : {size_t{1}, size_t{7}, size_t{4096}, SIZE_MAX}) {
    SCOPED_TRACE(piece);
    Restart();
    const int32_t call = client_->Begin(kEcho, absl::Seconds(3));
    std::vector<std::string> sent = {"", "one", std::string(100'000, 'x'), "two"};
    for (const std::string& text : sent) Send(call, text);
    Exchange(piece);
    EXPECT_EQ(timeout_, absl::Seconds(3));
    EXPECT_TRUE(client_->has_sent_all(call));
    server_->Send(call_, Payload("back"), nullptr);
    Send(call, "three", /*is_last=*/true);
    Exchange(piece);
    sent.push_back("three");
    EXPECT_EQ(at_server_, sent);
    EXPECT_EQ(at_client_, std::vector<std::string>{"back"});
    EXPECT_FALSE(end_.has_value());
    server_->Finish(call_, absl::OkStatus(), Payload("last"));
    Exchange(piece);
    EXPECT_EQ(at_client_.back(), "last");
    EXPECT_EQ(end_, absl::OkStatus());
  }
}

TEST_F(ClientSessionTest, OnlyAMarkedOneBeginsWithTheMark) {
  const std::string plain = AllOutput(*client_);
  EXPECT_FALSE(plain.starts_with(ClientSession::MarkedFirstBytes()));
  ClientSession marked({.authority = "a", .is_marked = true});
  EXPECT_TRUE(AllOutput(marked).starts_with(ClientSession::MarkedFirstBytes()));
}

TEST_F(ClientSessionTest, MoreThanAWindowPasses) {
  const std::string large(1'000'000, 'y');
  const int32_t call = client_->Begin(kEcho, std::nullopt);
  for (int i = 0; i < 8; ++i) Send(call, large);
  EXPECT_LT(AllOutput(*client_).size(), 100'000u);
  EXPECT_FALSE(client_->has_sent_all(call));
  Restart();
  const int32_t again = client_->Begin(kEcho, std::nullopt);
  for (int i = 0; i < 8; ++i) Send(again, large);
  Exchange();
  EXPECT_TRUE(client_->has_sent_all(again));
  EXPECT_EQ(at_server_, std::vector<std::string>(8, large));
}

TEST_F(ClientSessionTest, TheServersStatusArrivesWithItsText) {
  client_->Begin(kEcho, std::nullopt);
  Exchange();
  server_->Finish(call_, absl::FailedPreconditionError("100 % \xc3\xa9 \n refused"), std::nullopt);
  Exchange();
  EXPECT_EQ(end_, absl::FailedPreconditionError("100 % \xc3\xa9 \n refused"));
}

TEST_F(ClientSessionTest, AnotherMethodIsUnimplemented) {
  client_->Begin("/test.S/Other", std::nullopt);
  Exchange();
  ASSERT_TRUE(end_.has_value());
  EXPECT_TRUE(absl::IsUnimplemented(*end_)) << *end_;
}

TEST_F(ClientSessionTest, ACancelledCallIsOverForBoth) {
  const int32_t call = client_->Begin(kEcho, std::nullopt);
  Exchange();
  client_->Cancel(call, absl::CancelledError("enough"));
  Exchange();
  EXPECT_EQ(end_, absl::CancelledError("enough"));
  Send(call, "too late");
  Exchange();
  EXPECT_TRUE(at_server_.empty());
}

TEST_F(ClientSessionTest, AServerThatSaysGoodbyeGetsNoMoreCalls) {
  client_->Begin(kEcho, std::nullopt);
  Exchange();
  EXPECT_TRUE(client_->accepts_calls());
  server_->SayGoodbye();
  Exchange();
  EXPECT_FALSE(client_->accepts_calls());
  EXPECT_FALSE(end_.has_value()) << "what has begun goes on";
}

TEST_F(ClientSessionTest, AMessageThatIsTooLargeEndsItsCall) {
  client_->Begin(kEcho, std::nullopt);
  Exchange();
  server_->Send(call_, Payload(std::string(2 << 20, 'z')), nullptr);
  Exchange();
  ASSERT_TRUE(end_.has_value());
  EXPECT_TRUE(absl::IsResourceExhausted(*end_)) << *end_;
}

TEST_F(ClientSessionTest, WhatIsNotHttp2IsAnError) {
  AllOutput(*client_);
  (void)client_->Receive("HTTP/1.1 400 Bad Request\r\n\r\n");
  AllOutput(*client_);
  EXPECT_TRUE(client_->is_over());
}

// Corrupted input may cause an error or be ignored, but must never cause a crash.
TEST_F(ClientSessionTest, DamagedBytesAreHarmless) {
  const unsigned seed = TestSeed();
  SCOPED_TRACE(seed);
  std::mt19937 random(seed);
  client_->Begin(kEcho, std::nullopt);
  ASSERT_TRUE(server_->Receive(AllOutput(*client_), absl::UnixEpoch()).ok());
  NoteAtServer();
  server_->Send(call_, Payload("hello"), nullptr);
  server_->Finish(call_, absl::OkStatus(), Payload(std::string(3000, 'h')));
  const std::string good = AllOutput(*server_);
  int errors = 0;
  for (int round = 0; round < 3000; ++round) {
    std::string bytes = good;
    const int damages = 1 + static_cast<int>(random() % 4);
    for (int i = 0; i < damages; ++i) bytes[random() % bytes.size()] = static_cast<char>(random());
    ClientSession client({.authority = "a", .message_bytes_max = 1 << 20});
    client.Begin(kEcho, std::nullopt);
    AllOutput(client);
    const bool is_sound = client.Receive(bytes).ok();
    AllOutput(client);
    if (!is_sound || client.is_over()) ++errors;
  }
  EXPECT_GT(errors, 0);
}

}  // namespace
}  // namespace keel::server
