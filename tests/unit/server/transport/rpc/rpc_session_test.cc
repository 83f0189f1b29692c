#include "server/transport/rpc/rpc_session.h"

#include <gtest/gtest.h>
#include <malloc.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <atomic>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/transport/rpc/grpc_framing.h"

namespace keel::server {
namespace {

// A client of HTTP/2 without a socket, and the session it talks to.
class RpcSessionTest : public ::testing::Test {
 protected:
  RpcSessionTest() {
    methods_.Add("a.B", "C", {});
    methods_.Add("a.B", "Both", {.client_streams = true, .lasts = true});
    Start({});
    nghttp2_session_callbacks* callbacks = nullptr;
    KEEL_CHECK_EQ(nghttp2_session_callbacks_new(&callbacks), 0);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, &RpcSessionTest::OnClosed);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, &RpcSessionTest::OnFrame);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, &RpcSessionTest::OnHeader);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, &RpcSessionTest::OnData);
    KEEL_CHECK_EQ(nghttp2_session_client_new(&client_, callbacks, this), 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(client_, NGHTTP2_FLAG_NONE, nullptr, 0);
  }
  ~RpcSessionTest() override { nghttp2_session_del(client_); }

  void Start(const RpcSession::Options& options) { session_.emplace(options, &methods_, &all_part_bytes_); }

  void Call(const std::string& message) {
    Submit(message);
    Exchange();
  }

  // A call that goes out with the next Exchange(). Its message may go on for as many bytes as are `missing`.
  int32_t Submit(const std::string& message, const char* path = "/a.B/C", size_t missing = 0,
                 const char* content_type = "application/grpc") {
    answered_.clear();
    request_ = std::string(GrpcPrefix(message.size() + missing).view()) + message;
    ends_request_ = missing == 0;
    std::vector<std::pair<const char*, const char*>> headers = {{":method", "POST"},    {":scheme", "http"},
                                                                {":path", path},        {":authority", "a"},
                                                                {"grpc-timeout", "1H"}, {"content-type", content_type}};
    if (user_agent_ != nullptr) headers.emplace_back("user-agent", user_agent_);
    std::vector<nghttp2_nv> fields;
    for (const auto& [name, value] : headers) {
      fields.push_back({reinterpret_cast<uint8_t*>(const_cast<char*>(name)),
                        reinterpret_cast<uint8_t*>(const_cast<char*>(value)), std::string_view(name).size(),
                        std::string_view(value).size(), NGHTTP2_NV_FLAG_NONE});
    }
    nghttp2_data_provider data{};
    data.read_callback = &RpcSessionTest::ReadRequest;
    const int32_t id = nghttp2_submit_request(client_, nullptr, fields.data(), fields.size(), &data, nullptr);
    KEEL_CHECK_GT(id, 0);
    return id;
  }

  // More data of a request that is `missing` some.
  void SendMore(int32_t id, size_t bytes, bool ends) {
    request_.assign(bytes, 'x');
    ends_request_ = ends;
    nghttp2_data_provider data{};
    data.read_callback = &RpcSessionTest::ReadRequest;
    ASSERT_EQ(nghttp2_submit_data(client_, ends ? NGHTTP2_FLAG_END_STREAM : NGHTTP2_FLAG_NONE, id, &data), 0);
    Exchange();
  }

  // What the client has to say by now.
  std::string TakeRequests() {
    std::string there;
    const uint8_t* bytes = nullptr;
    for (ssize_t size; (size = nghttp2_session_mem_send(client_, &bytes)) > 0;) {
      there.append(reinterpret_cast<const char*>(bytes), static_cast<size_t>(size));
    }
    return there;
  }

  // Until neither has anything to say; what the session reports is in `events_`.
  void Exchange() {
    while (true) {
      const std::string there = TakeRequests();
      ASSERT_TRUE(session_->Receive(there, now_).ok());
      session_->TakeEvents(&events_);
      std::string back;
      ASSERT_TRUE(session_->TakeOutput(&back).ok());
      if (there.empty() && back.empty()) return;
      ASSERT_GE(nghttp2_session_mem_recv(client_, reinterpret_cast<const uint8_t*>(back.data()), back.size()), 0);
    }
  }

  static ssize_t ReadRequest(nghttp2_session*, int32_t, uint8_t* out, size_t size, uint32_t* flags,
                             nghttp2_data_source*, void* user) {
    auto& self = *static_cast<RpcSessionTest*>(user);
    KEEL_CHECK(self.request_.size() <= size);
    self.request_.copy(reinterpret_cast<char*>(out), size);
    *flags |= NGHTTP2_DATA_FLAG_EOF | (self.ends_request_ ? 0 : NGHTTP2_DATA_FLAG_NO_END_STREAM);
    return static_cast<ssize_t>(self.request_.size());
  }
  static int OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    auto& self = *static_cast<RpcSessionTest*>(user);
    if (frame->hd.type == NGHTTP2_GOAWAY) self.served_up_to_ = frame->goaway.last_stream_id;
    if (frame->hd.type == NGHTTP2_RST_STREAM) ++self.reset_;
    if (frame->hd.type == NGHTTP2_PING) self.ping_acks_ += static_cast<char>(frame->ping.opaque_data[0]);
    return 0;
  }
  static int OnHeader(nghttp2_session*, const nghttp2_frame*, const uint8_t* name, size_t name_size,
                      const uint8_t* value, size_t value_size, uint8_t, void* user) {
    const std::string_view of(reinterpret_cast<const char*>(name), name_size);
    if (of != ":status" && of != "content-type" && of != "content-length") return 0;
    static_cast<RpcSessionTest*>(user)->answered_.append(reinterpret_cast<const char*>(value), value_size) += ' ';
    return 0;
  }
  static int OnData(nghttp2_session*, uint8_t, int32_t, const uint8_t* data, size_t size, void* user) {
    static_cast<RpcSessionTest*>(user)->answered_.append(reinterpret_cast<const char*>(data), size);
    return 0;
  }
  static int OnClosed(nghttp2_session*, int32_t, uint32_t, void* user) {
    ++static_cast<RpcSessionTest*>(user)->closed_;
    return 0;
  }

  RpcMethods methods_;
  std::atomic<size_t> all_part_bytes_{0};
  std::optional<RpcSession> session_;
  nghttp2_session* client_ = nullptr;
  std::string request_;
  bool ends_request_ = true;
  std::vector<RpcSession::Event> events_;
  std::string answered_;  // Status, content type and length, and data, one behind the other.
  absl::Time now_ = absl::UnixEpoch();
  const char* user_agent_ = nullptr;
  std::string ping_acks_;  // The first byte of each.
  int closed_ = 0;
  int reset_ = 0;                        // Of those, by the session.
  std::optional<int32_t> served_up_to_;  // As the client was told when it was sent away.
};

TEST_F(RpcSessionTest, AnAnswerYieldsToATwoWayStreamButNotForEver) {
  const nghttp2_settings_entry wide = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 64 << 20};
  nghttp2_submit_settings(client_, NGHTTP2_FLAG_NONE, &wide, 1);
  const int32_t stream = Submit("", "/a.B/Both");
  // Returns the MiB of events that pass an answer.
  const auto yielded = [&](absl::Duration waited) {
    const int32_t call = Submit("");
    Exchange();
    answered_.clear();
    session_->Send(stream, Payload(std::string(18 << 20, 'e')), nullptr);
    session_->Finish(call, absl::OkStatus(), Payload(std::string("answer")));
    now_ += waited;
    Exchange();
    return answered_.find("answer") >> 20;
  };
  EXPECT_EQ(yielded(absl::Milliseconds(100)), 16u);
  EXPECT_EQ(yielded(absl::Milliseconds(500)), 0u);
}

TEST_F(RpcSessionTest, AnAnswerDoesNotYieldToALargeOneThatHasWaited) {
  const nghttp2_settings_entry wide = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 64 << 20};
  nghttp2_submit_settings(client_, NGHTTP2_FLAG_NONE, &wide, 1);
  const int32_t list = Submit("");
  const int32_t call = Submit("");
  Exchange();
  session_->Finish(list, absl::OkStatus(), Payload(std::string(4 << 20, 'l')));
  now_ += absl::Seconds(1);
  std::string back;
  ASSERT_TRUE(session_->Receive("", now_).ok() && session_->TakeOutput(&back).ok());
  ASSERT_GE(nghttp2_session_mem_recv(client_, reinterpret_cast<const uint8_t*>(back.data()), back.size()), 0);
  session_->Finish(call, absl::OkStatus(), Payload(std::string("answer")));
  Exchange();
  EXPECT_LT(answered_.find("answer"), 256u << 10);
}

// gRPC's C core sends such a reset for a call that is cancelled before its headers have left.
TEST_F(RpcSessionTest, AResetOfAStreamThatNeverBeganIsIgnored) {
  Exchange();
  for (size_t piece_bytes = 1; piece_bytes <= 100; ++piece_bytes) {
    SCOPED_TRACE(piece_bytes);
    events_.clear();
    const int32_t skipped = Submit("before") + 2;
    std::string sent = TakeRequests();
    sent += {0, 0, 4, NGHTTP2_RST_STREAM, 0, 0, 0, static_cast<char>(skipped >> 8), static_cast<char>(skipped)};
    sent += {0, 0, 0, NGHTTP2_CANCEL};
    ASSERT_EQ(nghttp2_session_set_next_stream_id(client_, skipped + 2), 0);
    Submit("after");
    sent += TakeRequests();
    for (size_t at = 0; at < sent.size(); at += piece_bytes) {
      ASSERT_TRUE(session_->Receive(sent.substr(at, piece_bytes), absl::UnixEpoch()).ok());
    }
    Exchange();
    ASSERT_EQ(served_up_to_, std::nullopt);
    ASSERT_FALSE(events_.empty());
    EXPECT_EQ(events_.front().call, skipped - 2);
    EXPECT_EQ(events_.back().call, skipped + 2);
  }
}

TEST_F(RpcSessionTest, RequestsOfPlainHttpComeWholeAndAreAnsweredAsSuch) {
  Start({.http_body_bytes_max = 1000});
  Submit("body", "//v3/kv/put?x=1", /*missing=*/0, "application/json");
  Exchange();
  ASSERT_EQ(events_.size(), 1u);
  const RpcSession::Event& event = events_[0];
  ASSERT_EQ(event.kind, RpcSession::Event::Kind::kHttp);
  EXPECT_EQ(event.http->method, "POST");
  EXPECT_EQ(event.http->path, "/v3/kv/put");
  EXPECT_EQ(event.http->query, "x=1");
  EXPECT_EQ(event.http->body, request_);
  EXPECT_EQ(event.http->headers.front(), std::pair(std::string("Host"), std::string("a")));
  EXPECT_EQ(all_part_bytes_, 0u);
  session_->Respond(event.call, {.status = 404, .headers = {{"Content-Type", "text/plain"}}});
  session_->Finish(event.call, absl::OkStatus(), Payload("no such page"));
  Exchange();
  EXPECT_EQ(answered_, "404 text/plain no such page");
  EXPECT_EQ(closed_, 1);
}

TEST_F(RpcSessionTest, ABodyThatIsTooLargeIsRefusedBeforeItsEnd) {
  Start({.http_body_bytes_max = 1000});
  Submit(std::string(1200, 'x'), "/v3/kv/put", /*missing=*/1000, "application/json");
  Exchange();
  EXPECT_TRUE(events_.empty());
  EXPECT_EQ(answered_, "413 text/plain; charset=utf-8 21 413 Payload Too Large");
  EXPECT_EQ(all_part_bytes_, 0u);
}

// A reset would have some clients (curl 7.88) lose the answer.
TEST_F(RpcSessionTest, TheRestOfARefusedBodyIsTakenIn) {
  Start({.http_body_bytes_max = 20000});
  const int32_t request = Submit(std::string(15000, 'x'), "/v3/kv/put", /*missing=*/1, "application/json");
  Exchange();
  for (int i = 0; i < 20; ++i) SendMore(request, 15000, /*ends=*/false);
  EXPECT_EQ(answered_, "413 text/plain; charset=utf-8 21 413 Payload Too Large");
  EXPECT_EQ(all_part_bytes_, 0u);
  EXPECT_EQ(closed_, 0);
  SendMore(request, 15000, /*ends=*/true);
  EXPECT_EQ(closed_, 1);
  EXPECT_EQ(reset_, 0);
}

TEST_F(RpcSessionTest, AnEndlessBodyIsCutOff) {
  Start({.http_body_bytes_max = 1000});
  const int32_t request = Submit(std::string(1200, 'x'), "/v3/kv/put", /*missing=*/1, "application/json");
  Exchange();
  for (int i = 0; i < 100 && closed_ == 0; ++i) SendMore(request, 1000, /*ends=*/false);
  EXPECT_EQ(closed_, 1);
  EXPECT_EQ(reset_, 1);
}

// A client that cancels often is none to be sent away: it would repeat calls that are being served.
TEST_F(RpcSessionTest, CancelledCallsEndNobodysConnection) {
  for (int i = 0; i < 5000; ++i) {
    const int32_t call = Submit("request");
    Exchange();
    nghttp2_submit_rst_stream(client_, NGHTTP2_FLAG_NONE, call, NGHTTP2_CANCEL);
  }
  Exchange();
  EXPECT_EQ(served_up_to_, std::nullopt);
  events_.clear();
  Call("the next one");
  EXPECT_EQ(events_.size(), 1u);
}

TEST_F(RpcSessionTest, EveryPingIsAcknowledgedAtOnce) {
  user_agent_ = "grpc-c++/1.51.1 keel-slow-ping-acks";  // The library of 0.2 sends this.
  constexpr uint8_t kGoProbe[] = {2, 4, 16, 16, 9, 14, 7, 7};
  for (size_t pings = 1; pings <= 3; ++pings) {
    const int32_t call = Submit("request");
    Exchange();
    session_->Finish(call, absl::OkStatus(), Payload("answer"));
    Exchange();
    nghttp2_submit_ping(client_, NGHTTP2_FLAG_NONE, pings == 2 ? kGoProbe : nullptr);
    Exchange();
    EXPECT_EQ(ping_acks_.size(), pings);
  }
}

TEST_F(RpcSessionTest, AClientThatPingsWithoutReadingIsCutOff) {
  for (int i = 0; i < 2000; ++i) nghttp2_submit_ping(client_, NGHTTP2_FLAG_NONE, nullptr);
  EXPECT_FALSE(session_->Receive(TakeRequests(), now_).ok());
}

TEST_F(RpcSessionTest, WhatComesBehindTheGoodbyeIsNotServed) {
  Submit("a");
  Exchange();
  EXPECT_EQ(events_.size(), 1u);
  for (int i = 0; i < 10; ++i) nghttp2_submit_ping(client_, NGHTTP2_FLAG_NONE, nullptr);
  std::string there = TakeRequests();
  const int32_t behind = Submit("b");
  there += TakeRequests();
  ASSERT_TRUE(session_->Receive(there, absl::UnixEpoch()).ok());
  events_.clear();
  session_->TakeEvents(&events_);
  Exchange();
  ASSERT_TRUE(served_up_to_.has_value());
  EXPECT_LT(*served_up_to_, behind);
  EXPECT_TRUE(events_.empty()) << "its client repeats it";
}

// However much the client says it takes: what is taken out is not there any more for who keeps account of it.
TEST_F(RpcSessionTest, OutputIsTakenInPieces) {
  const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, (1u << 31) - 1}};
  nghttp2_submit_settings(client_, NGHTTP2_FLAG_NONE, settings, 1);
  nghttp2_session_set_local_window_size(client_, NGHTTP2_FLAG_NONE, 0, INT32_MAX);
  Call("request");
  auto held = std::make_shared<int>(0);
  Payload answer(std::string(10 << 20, 'x'));
  answer.held = held;
  session_->Finish(events_.at(0).call, absl::OkStatus(), std::move(answer));
  std::string out;
  ASSERT_TRUE(session_->TakeOutput(&out).ok());
  EXPECT_LT(out.size(), 256u << 10);
  EXPECT_GT(held.use_count(), 1);
  size_t all = 0;
  while (!out.empty()) {
    all += out.size();
    out.clear();
    ASSERT_TRUE(session_->TakeOutput(&out).ok());
  }
  EXPECT_GT(all, 10u << 20);
  EXPECT_EQ(held.use_count(), 1);
}

TEST_F(RpcSessionTest, ASmallAnswerDoesNotStandBehindALargeOne) {
  const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, (1u << 31) - 1}};
  nghttp2_submit_settings(client_, NGHTTP2_FLAG_NONE, settings, 1);
  nghttp2_session_set_local_window_size(client_, NGHTTP2_FLAG_NONE, 0, INT32_MAX);
  Call("large");
  Call("small");
  ASSERT_EQ(events_.size(), 2u);
  session_->Finish(events_[0].call, absl::OkStatus(), Payload(std::string(10 << 20, 'x')));
  session_->Finish(events_[1].call, absl::OkStatus(), Payload("y"));
  size_t bytes = 0;
  while (closed_ == 0) {
    std::string out;
    ASSERT_TRUE(session_->TakeOutput(&out).ok());
    ASSERT_FALSE(out.empty());
    bytes += out.size();
    ASSERT_GE(nghttp2_session_mem_recv(client_, reinterpret_cast<const uint8_t*>(out.data()), out.size()), 0);
  }
  EXPECT_LT(bytes, 1u << 20);
}

TEST_F(RpcSessionTest, ManyOpenCallsAreTooMany) {
  Exchange();
  int served = 0;
  for (int i = 0; i < 150000; ++i) {
    if (i % 1000 == 0) {
      ASSERT_TRUE(session_->Receive(TakeRequests(), absl::UnixEpoch()).ok());
      events_.clear();
      session_->TakeEvents(&events_);
      served += static_cast<int>(events_.size());
    }
    Submit("request");
  }
  EXPECT_GT(served, 50000);
  EXPECT_LT(served, 100000);
}

TEST_F(RpcSessionTest, WhoTakesNothingOfAnAnswerForLongLosesIt) {
  Call("request");
  const int32_t call = events_.at(0).call;
  session_->Finish(call, absl::OkStatus(), Payload(std::string(1 << 20, 'x')));
  // The client reads slowly, but it does.
  for (int reads = 0; reads < 5; ++reads) {
    std::string window;
    ASSERT_TRUE(session_->TakeOutput(&window).ok());
    for (int i = 0; i < RpcSession::kLooksMax; ++i) ASSERT_TRUE(session_->DropLate(absl::UnixEpoch()).empty());
    ASSERT_GE(nghttp2_session_mem_recv(client_, reinterpret_cast<const uint8_t*>(window.data()), window.size()), 0);
    ASSERT_TRUE(session_->Receive(TakeRequests(), absl::UnixEpoch()).ok());
  }
  EXPECT_TRUE(session_->awaits_client());
  EXPECT_EQ(session_->DropLate(absl::UnixEpoch()), std::vector<int32_t>{call});
  EXPECT_FALSE(session_->awaits_client());
  Exchange();
  EXPECT_EQ(closed_, 1);
}

TEST_F(RpcSessionTest, AnAnswerIsKeptForItsClientUntilItsDeadline) {
  Call("request");
  const int32_t call = events_.at(0).call;
  auto held = std::make_shared<int>(0);
  Payload answer(std::string(1 << 20, 'x'));
  answer.held = held;
  session_->Finish(call, absl::OkStatus(), answer);
  EXPECT_TRUE(session_->DropLate(absl::UnixEpoch() + absl::Minutes(59)).empty());
  EXPECT_EQ(session_->DropLate(absl::UnixEpoch() + absl::Hours(1)), std::vector<int32_t>{call});
  session_->Send(call, std::move(answer), nullptr);  // Too late, though the client has not been told.
  EXPECT_EQ(held.use_count(), 1);
}

TEST_F(RpcSessionTest, AWatcherMayLeaveItsMessagesUnreadWhileItsCallLasts) {
  const int32_t call = Submit("watch", "/a.B/Both");
  Exchange();
  session_->Send(call, Payload(std::string(1 << 20, 'x')), nullptr);
  for (int i = 0; i < 2 * RpcSession::kLooksMax; ++i) EXPECT_TRUE(session_->DropLate(absl::UnixEpoch()).empty());
  session_->Finish(call, absl::UnavailableError("etcdserver: no leader"), std::nullopt);
  for (int i = 0; i < RpcSession::kLooksMax; ++i) EXPECT_TRUE(session_->DropLate(absl::UnixEpoch()).empty());
  EXPECT_EQ(session_->DropLate(absl::UnixEpoch()), std::vector<int32_t>{call});
}

TEST_F(RpcSessionTest, MessagesThatAreNotWholeShareABudget) {
  Start({.part_bytes_max = 100000});
  const std::string part(15000, 'x');
  for (int i = 0; i < 10; ++i) {
    Submit(part, i % 2 == 0 ? "/a.B/C" : "/a.B/Both", /*missing=*/100000);
    Exchange();
    EXPECT_EQ(closed_, std::max(0, i - 5)) << "six have room";
  }
  EXPECT_EQ(all_part_bytes_, 90000u);
  events_.clear();
  Call("a whole one");
  EXPECT_EQ(events_.size(), 1u);
  nghttp2_submit_rst_stream(client_, NGHTTP2_FLAG_NONE, 1, NGHTTP2_CANCEL);
  Exchange();
  EXPECT_EQ(all_part_bytes_, 75000u);
  session_.reset();
  EXPECT_EQ(all_part_bytes_, 0u);
}

TEST_F(RpcSessionTest, ACallWhoseMessageIsNotWholeInTimeEnds) {
  const int32_t call = Submit("part", "/a.B/C", /*missing=*/1);
  Exchange();
  for (int i = 0; i < RpcSession::kLooksMax; ++i) ASSERT_TRUE(session_->DropLate(absl::UnixEpoch()).empty());
  EXPECT_TRUE(session_->awaits_client());
  EXPECT_EQ(session_->DropLate(absl::UnixEpoch()), std::vector<int32_t>{call});
  EXPECT_FALSE(session_->awaits_client());
  Exchange();
  EXPECT_EQ(closed_, 1);
}

TEST_F(RpcSessionTest, WhoReadsNoAnswersGetsNoMore) {
  const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 0}};
  nghttp2_submit_settings(client_, NGHTTP2_FLAG_NONE, settings, 1);
  int served = 0;
  for (int i = 0; i < 3000; ++i) {
    events_.clear();
    Call("request");
    if (events_.empty()) continue;
    ++served;
    session_->Finish(events_[0].call, absl::OkStatus(), Payload(std::string(60000, 'x')));
  }
  EXPECT_GT(served, 1000);
  EXPECT_LT(served, 1200) << "64 MiB";
}

TEST_F(RpcSessionTest, WhoReadsNoRefusalsIsSentAway) {
  Exchange();
  int served = 0;
  for (int i = 0; i < 60; ++i) {
    for (int j = 0; j < 1000; ++j) Submit("request");
    ASSERT_TRUE(session_->Receive(TakeRequests(), absl::UnixEpoch()).ok());
    events_.clear();
    session_->TakeEvents(&events_);
    for (const RpcSession::Event& event : events_) {
      ++served;
      session_->Finish(event.call, absl::InvalidArgumentError(std::string(2000, 'x')), std::nullopt);
    }
  }
  EXPECT_GT(served, 20000);
  EXPECT_LT(served, 24000) << "64 MiB";
  Exchange();
  EXPECT_TRUE(served_up_to_.has_value());
}

// What is said of a call waits for the client to read, also when there is no call any more.
TEST_F(RpcSessionTest, WhoResetsCallsAndReadsNothingIsSentAway) {
  Exchange();
  int reset = 0;
  while (!session_->sends_away() && reset < 30000) {
    const int32_t call = Submit("request", "/a.B/Nothing");
    std::string there = TakeRequests();
    nghttp2_submit_rst_stream(client_, NGHTTP2_FLAG_NONE, call, NGHTTP2_CANCEL);
    there += TakeRequests();
    ASSERT_TRUE(session_->Receive(there, absl::UnixEpoch()).ok());
    ++reset;
  }
  EXPECT_GT(reset, 5000);
  EXPECT_LT(reset, 20000);
}

TEST_F(RpcSessionTest, S14_RapidResetsEndTheConnectionAndSlowOnesDoNot) {
  Exchange();
  absl::Time now = absl::UnixEpoch();
  const auto resets_taken = [&](absl::Duration interval) {
    int reset = 0;
    for (; !session_->sends_away() && reset < 120000; ++reset) {
      const int32_t call = Submit("request");
      std::string there = TakeRequests();
      nghttp2_submit_rst_stream(client_, NGHTTP2_FLAG_NONE, call, NGHTTP2_CANCEL);
      there += TakeRequests();
      EXPECT_TRUE(session_->Receive(there, now += interval).ok());
      session_->TakeEvents(&events_);
      events_.clear();
    }
    return reset;
  };
  EXPECT_EQ(resets_taken(absl::Milliseconds(1)), 120000);
  EXPECT_EQ(resets_taken(absl::ZeroDuration()), 100000);
}

TEST_F(RpcSessionTest, WhatHasEndedTakesNoMemory) {
  size_t warm = 0;
  for (int i = 0; i < 20000; ++i) {
    Call("request");
    ASSERT_EQ(events_.size(), 1u);
    EXPECT_EQ(events_[0].kind, RpcSession::Event::Kind::kCall);
    EXPECT_EQ(events_[0].message, "request");
    session_->Finish(events_[0].call, absl::OkStatus(), Payload("answer"));
    events_.clear();
    Exchange();
    ASSERT_EQ(closed_, i + 1);
    if (i == 1000) warm = mallinfo2().uordblks;
  }
  EXPECT_LT(mallinfo2().uordblks, warm + (256u << 10));
}

}  // namespace
}  // namespace keel::server
