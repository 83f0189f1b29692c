// Input: one byte that decides where reads are split, then a client's HTTP/1.1 requests. The last request may be an
// upgrade, followed by WebSocket frames.

#include <algorithm>
#include <boost/asio/post.hpp>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/check.h"
#include "server/frontend/etcd/gateway/call_headers.h"
#include "server/transport/http/http_connection.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/memory_connection.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace web_socket_target {

constexpr size_t kMessageBytesMax = 1000;
constexpr std::string_view kEndOfHead = "\r\n\r\n";
constexpr uint8_t kFinal = 0x80, kContinuation = 0, kText = 1, kBinary = 2, kClose = 8, kPing = 9;

struct Transcript {
  std::vector<std::string> requests;
  std::vector<std::string> messages;  // The messages of a WebSocket.

  bool operator==(const Transcript&) const = default;
};

std::string Echo(const std::string& message) { return "<" + message + ">"; }

class EchoStream final : public server::HttpStream {
 public:
  EchoStream(server::HttpRequest request, Transcript* transcript)
      : first_(std::move(request.body)), input_(std::move(request.input)), transcript_(*transcript) {}

  void Next(absl::AnyInvocable<void(std::optional<std::string>)> piece) override {
    if (first_.has_value()) return piece(Echo(std::exchange(first_, std::nullopt).value_or("")));
    if (input_ == nullptr) return piece(std::nullopt);
    input_->Next([&transcript = transcript_, piece = std::move(piece)](std::optional<std::string> message) mutable {
      if (!message.has_value()) return piece(std::nullopt);
      transcript.messages.push_back(*message);
      piece(Echo(*message));
    });
  }

 private:
  std::optional<std::string> first_;
  const std::shared_ptr<server::HttpInput> input_;
  Transcript& transcript_;
};

// Answers /v3/watch with a stream and every other path at once.
class EchoHandler final : public server::HttpHandler {
 public:
  void Handle(server::HttpRequest request, server::HttpDone done) override {
    KEEL_CHECK_LE(request.body.size(), kMessageBytesMax);
    std::string text = absl::StrCat(request.method, " ", request.path, " ", request.query, " ", request.body);
    for (const auto& [name, value] : request.headers) absl::StrAppend(&text, "\n", name, ": ", value);
    absl::StrAppend(&text, server::ReadCallHeaders(request, absl::UnixEpoch()).status().message());
    transcript.requests.push_back(std::move(text));
    if (request.input != nullptr) transcript.messages.push_back(request.body);
    if (request.path == "/v3/watch")
      return done({.rest = std::make_shared<EchoStream>(std::move(request), &transcript)});
    if (request.input != nullptr) request.input->Discard();
    done({.body = Echo(request.body)});
  }
  bool TakesWebSocket(std::string_view path) const override { return server::IsGatewayPath(path); }

  Transcript transcript;
};

// Checks that the server's frames are complete, and that they echo `messages` in order.
void CheckFrames(std::string_view frames, const std::vector<std::string>& messages) {
  size_t echoes = 0;
  while (!frames.empty()) {
    const uint8_t first = TakeByte(&frames);
    size_t length = TakeByte(&frames);
    KEEL_CHECK_LE(length, 126u);
    if (length == 126) {
      length = size_t{TakeByte(&frames)} << 8;
      length |= TakeByte(&frames);
    }
    KEEL_CHECK_LE(length, frames.size());
    if (first == (kFinal | kText)) {
      KEEL_CHECK_LT(echoes, messages.size());
      KEEL_CHECK(frames.substr(0, length) == Echo(messages[echoes++]));
    }
    frames.remove_prefix(length);
  }
}

Transcript Converse(std::string_view input, std::optional<uint8_t> pieces_seed) {
  EchoHandler handler;
  boost::asio::io_context io(1);
  MemoryConnection client(&io);
  int closes = 0;
  server::HttpConnection::Context context{
      .options = {.http_body_bytes_max = kMessageBytesMax, .http_write_timeout = absl::Milliseconds(20)},
      .io = &io,
      .handler = &handler,
      .closed = [&](server::HttpConnection*) { ++closes; },
      .post = [&](std::function<void()> work) { boost::asio::post(io, std::move(work)); }};
  auto connection = std::make_shared<server::HttpConnection>(client.ServerEnd(), &context);
  connection->Start();
  while (!input.empty()) {
    // Send at most one request head at a time, because frames must wait for the upgrade's response (RFC 6455, section
    // 4.1).
    const std::string_view turn = input.substr(0, std::min(input.find(kEndOfHead), input.size()) + kEndOfHead.size());
    input.remove_prefix(turn.size());
    for (const std::string_view piece : pieces_seed ? Pieces(turn, *pieces_seed) : std::vector{turn})
      client.Send(piece);
  }
  client.EndInput();
  // Run until the connection closes, which may take the timeout of the closing handshake.
  io.restart();
  while (closes == 0 && io.run_one_for(std::chrono::seconds(2)) > 0) continue;
  client.EndInput();
  KEEL_CHECK_EQ(closes, 1);
  KEEL_CHECK_EQ(connection.use_count(), 1) << "an operation outlives the connection";
  KEEL_CHECK_EQ(context.body_bytes, 0u);

  const std::string_view output = client.received();
  if (output.starts_with("HTTP/1.1 101 ")) {
    CheckFrames(output.substr(output.find(kEndOfHead) + kEndOfHead.size()), handler.transcript.messages);
  }
  for (const std::string& message : handler.transcript.messages) KEEL_CHECK_LE(message.size(), kMessageBytesMax);
  return handler.transcript;
}

bool Run(std::string_view input) {
  const uint8_t pieces_seed = TakeByte(&input);
  const auto begin = std::chrono::steady_clock::now();
  const Transcript whole = Converse(input, std::nullopt);
  const Transcript pieces = Converse(input, pieces_seed);
  // Accept a difference after a stall of this process, because the connection's timeouts use the real clock.
  const bool has_stalled = std::chrono::steady_clock::now() - begin > std::chrono::seconds(5);
  KEEL_CHECK(whole == pieces || has_stalled);
  return !whole.requests.empty();
}

// Encodes a masked WebSocket frame (RFC 6455, section 5.2).
std::string ClientFrame(uint8_t first, std::string_view payload, std::string_view mask = {"\0\0\0\0", 4}) {
  std::string frame = WithByte(first, WithByte(0x80 | std::min<size_t>(payload.size(), 126), ""));
  if (payload.size() >= 126) frame += WithByte(payload.size() >> 8, WithByte(payload.size() & 0xff, ""));
  frame.append(mask);
  for (size_t i = 0; i < payload.size(); ++i) frame.push_back(static_cast<char>(payload[i] ^ mask[i % 4]));
  return frame;
}

std::string Upgrade(const char* path, const char* more_headers) {
  return absl::StrCat("GET ", path,
                      " HTTP/1.1\r\nHost: m\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                      "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: a2VlbGtlZWxrZWVsa2VlbA==\r\n",
                      more_headers, "\r\n");
}

std::vector<std::string> Seeds() {
  return {
      WithByte(0, Upgrade("/v3/watch", "Sec-WebSocket-Protocol: Bearer, token\r\n") +
                      ClientFrame(kFinal | kText, R"({"create_request":{"key":"YQ=="}})", "mask") +
                      ClientFrame(kText, "in \xc3") + ClientFrame(kFinal | kPing, "ping") +
                      ClientFrame(kFinal | kContinuation, "\xa4 parts") +
                      ClientFrame(kFinal | kBinary, std::string(200, 'b')) + ClientFrame(kFinal | kClose, "\3\350bye")),
      WithByte(1, Upgrade("/v3/kv/put", "") + ClientFrame(kFinal | kText, "{}") + ClientFrame(kFinal | kText, "more")),
      WithByte(2,
               "POST /v3/kv/put?a=b HTTP/1.1\r\nGrpc-Timeout: 5S\r\nGrpc-Metadata-a-bin: YQ==\r\n"
               "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n{}"
               "POST http://m/v3/watch HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1;x=y\r\n}\r\n0\r\n\r\n"
               "HEAD /health HTTP/1.0\r\n\r\n"),
  };
}

}  // namespace web_socket_target

Target WebSocketTarget() { return {"web_socket", &web_socket_target::Seeds, &web_socket_target::Run}; }

}  // namespace keel::fuzz
