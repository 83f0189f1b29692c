// Input: records, each one step of a connection. A record's first byte is its Step. Two sessions run the same steps:
// one receives the client's bytes whole, the other in pieces.

#include "server/transport/rpc/rpc_session.h"

#include <atomic>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/string_view.h"
#include "server/transport/net/gzip.h"
#include "server/transport/rpc/client_session.h"
#include "server/transport/rpc/grpc_framing.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace session_target {

using server::RpcSession;
using Kind = RpcSession::Event::Kind;

enum Step : char {
  kRaw = 'R',    // Sends the following bytes unchanged. Unknown steps do the same.
  kFrame = 'F',  // Sends a frame. Its type, flags, stream id and payload follow; the length is computed.
  // Sends headers. Flags, a stream id and "name value" lines follow. The value "*" expands to one too long for nghttp2.
  kHeaders = 'H',
  kAbort = 'A',  // The server aborts the call whose stream id follows.
  kWait = 'W',   // Advances the clock by the number of seconds that follows.
  kGoodbye = 'G',
};

constexpr size_t kBodyBytesMax = 2000;  // The limit of a message, and of the body of a plain HTTP request.
constexpr uint32_t kCallsMax = 8;
constexpr size_t kFrameHeaderBytes = 9;
constexpr size_t kFrameBytesMax = 16u << 10;
constexpr uint8_t kDataFrame = 0, kHeadersFrame = 1, kResetFrame = 3, kSettingsFrame = 4, kPingFrame = 6,
                  kWindowFrame = 8, kContinuationFrame = 9;
constexpr uint8_t kEndStream = 1, kEndHeaders = 4;

std::string Frame(uint8_t type, uint8_t flags, uint8_t stream, std::string_view payload) {
  std::string frame;
  AppendBigEndian32(static_cast<uint32_t>(payload.size() << 8 | type), &frame);
  frame.push_back(static_cast<char>(flags));
  AppendBigEndian32(stream, &frame);
  return frame.append(payload);
}

// Appends an HPACK string literal (RFC 7541, section 5.2). It avoids Huffman coding, which mutations would garble.
void AppendLiteral(std::string_view text, std::string* block) {
  block->push_back(static_cast<char>(std::min<size_t>(text.size(), 0x7f)));
  if (text.size() >= 0x7f) {
    size_t rest = text.size() - 0x7f;
    for (; rest >= 0x80; rest >>= 7) block->push_back(static_cast<char>(0x80 | rest));
    block->push_back(static_cast<char>(rest));
  }
  block->append(text);
}

std::string HeaderFrames(uint8_t flags, uint8_t stream, std::string_view lines) {
  std::string block;
  for (const absl::string_view line : absl::StrSplit(ToAbsl(lines), '\n', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> field = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    block.push_back('\0');
    AppendLiteral(field.first, &block);
    const bool is_long = field.second == "*" && block.size() < (128u << 10);
    AppendLiteral(is_long ? std::string(66u << 10, 'v') : field.second, &block);
  }
  // Without kEndHeaders, at least one CONTINUATION frame follows, even if it is empty.
  const bool is_single = (flags & kEndHeaders) != 0 && block.size() <= kFrameBytesMax;
  std::string frames =
      Frame(kHeadersFrame, is_single ? flags : flags & ~kEndHeaders, stream, block.substr(0, kFrameBytesMax));
  if (is_single) return frames;
  for (size_t at = kFrameBytesMax; at < block.size(); at += kFrameBytesMax) {
    frames += Frame(kContinuationFrame, 0, stream, block.substr(at, kFrameBytesMax));
  }
  return frames + Frame(kContinuationFrame, kEndHeaders, stream, "");
}

const server::RpcMethods& Methods() {
  static const server::RpcMethods methods = [] {
    server::RpcMethods made;
    made.Add("kv", "Put", {});
    made.Add("kv", "Watch", {.client_streams = true, .lasts = true});
    return made;
  }();
  return methods;
}

// A session, and a server behind it that sends every message back.
class EchoServer {
 public:
  EchoServer() {
    session_.emplace(
        RpcSession::Options{
            .message_bytes_max = kBodyBytesMax, .calls_max = kCallsMax, .http_body_bytes_max = kBodyBytesMax},
        &Methods(), &part_bytes_);
  }
  ~EchoServer() {
    session_.reset();
    KEEL_CHECK_EQ(part_bytes_.load(), 0u);
  }

  void Receive(const std::vector<std::string_view>& pieces) {
    for (const std::string_view piece : pieces) {
      is_broken_ = is_broken_ || !session_->Receive(piece, now_).ok();
    }
  }
  void Wait(int seconds) {
    for (; seconds > 0; --seconds) session_->DropLate(now_ += absl::Seconds(1));
  }
  // Runs until there are no more events and no more output.
  void Serve() {
    for (bool busy = true; busy;) {
      std::vector<RpcSession::Event> events;
      session_->TakeEvents(&events);
      for (const RpcSession::Event& event : events) Answer(event);
      std::string output;
      is_broken_ = !session_->TakeOutput(&output).ok() || is_broken_;
      CheckOutput(output);
      busy = session_->has_events() || !output.empty();
    }
  }

  RpcSession& session() { return *session_; }
  bool is_open() const { return !is_broken_ && !session_->is_over() && !session_->sends_away(); }
  bool HasSameEvents(const EchoServer& other) const { return events_ == other.events_; }
  bool has_served() const { return !events_.empty(); }

 private:
  struct Call {
    bool has_begun = false;
    bool has_ended = false;
    std::string unsent;  // The bytes that the client has yet to get in DATA frames.
  };

  void Answer(const RpcSession::Event& event) {
    Call& call = calls_[event.call];
    const bool begins = event.kind == Kind::kCall || event.kind == Kind::kHttp;
    KEEL_CHECK(!call.has_ended && call.has_begun != begins) << "event " << static_cast<int>(event.kind);
    call.has_begun = true;
    call.has_ended = event.kind == Kind::kClosed;
    const std::string& body = event.kind == Kind::kHttp ? event.http->body : event.message;
    KEEL_CHECK_LE(body.size(), kBodyBytesMax);
    absl::StrAppend(&events_[event.call], static_cast<int>(event.kind), event.headers.path,
                    event.headers.token.value_or("-"), body, ";");

    const bool is_unary = event.kind == Kind::kCall && !event.method->client_streams;
    if (event.kind == Kind::kHttp) {
      session_->Respond(event.call, {});
    } else if (is_unary || event.kind == Kind::kMessage) {
      call.unsent.append(server::GrpcPrefix(body.size()).view());
    }
    call.unsent += body;
    if (is_unary || event.kind == Kind::kHttp) {
      session_->Finish(event.call, absl::OkStatus(), server::Payload(body));
    } else if (event.kind == Kind::kMessage) {
      session_->Send(event.call, server::Payload(body), nullptr);
      session_->Taken(event.call);
    } else if (event.kind == Kind::kHalfClose) {
      session_->Finish(event.call, absl::AbortedError("100% over"), std::nullopt);
    }
  }

  // Checks that `output` consists of whole frames, and that each call gets its own responses in order.
  void CheckOutput(std::string_view output) {
    while (!output.empty()) {
      KEEL_CHECK_GE(output.size(), kFrameHeaderBytes);
      const size_t length = ReadBigEndian32(output.data()) >> 8;
      KEEL_CHECK_LE(kFrameHeaderBytes + length, output.size());
      const auto call = calls_.find(static_cast<int32_t>(ReadBigEndian32(output.data() + 5)));
      if (output[3] == kDataFrame && call != calls_.end()) {
        KEEL_CHECK(call->second.unsent.starts_with(output.substr(kFrameHeaderBytes, length)));
        call->second.unsent.erase(0, length);
      }
      output.remove_prefix(kFrameHeaderBytes + length);
    }
  }

  std::atomic<size_t> part_bytes_ = 0;
  std::optional<RpcSession> session_;
  absl::Time now_;
  bool is_broken_ = false;
  std::map<int32_t, Call> calls_;
  std::map<int32_t, std::string> events_;  // Events are kept by call, because their order across calls is not defined.
};

void Perform(std::string_view record, bool in_pieces, EchoServer* server) {
  std::string bytes;
  switch (TakeByte(&record)) {
    case kFrame: {
      const uint8_t type = TakeByte(&record);
      const uint8_t flags = TakeByte(&record);
      const uint8_t stream = TakeByte(&record);
      bytes = Frame(type, flags, stream, record);
      break;
    }
    case kHeaders: {
      const uint8_t flags = TakeByte(&record);
      const uint8_t stream = TakeByte(&record);
      bytes = HeaderFrames(flags, stream, record);
      break;
    }
    case kAbort:
      server->session().Abort(TakeByte(&record));
      break;
    case kWait:
      server->Wait(TakeByte(&record));
      break;
    case kGoodbye:
      server->session().SayGoodbye();
      break;
    default:
      bytes = record;
  }
  server->Receive(in_pieces ? Pieces(bytes, Crc32c(record)) : std::vector<std::string_view>{bytes});
  server->Serve();
}

bool Run(std::string_view input) {
  EchoServer whole;
  EchoServer pieces;
  for (const std::string& record : SplitRecords(input)) {
    Perform(record, false, &whole);
    Perform(record, true, &pieces);
    // Stop comparing once a session has closed, because how far it has read depends on where the input was split.
    if (!whole.is_open() || !pieces.is_open()) return false;
    KEEL_CHECK(whole.HasSameEvents(pieces));
  }
  return whole.has_served();
}

std::string FrameStep(uint8_t type, uint8_t flags, uint8_t stream, std::string_view payload) {
  return WithByte(kFrame, WithByte(type, WithByte(flags, WithByte(stream, payload))));
}
std::string HeadersStep(uint8_t flags, uint8_t stream, std::string_view lines) {
  return WithByte(kHeaders, WithByte(flags, WithByte(stream, lines)));
}
std::string MessageStep(uint8_t flags, uint8_t stream, std::string_view message, bool is_compressed = false) {
  std::string data(server::GrpcPrefix(message.size()).view());
  data[0] = is_compressed ? 1 : 0;
  return FrameStep(kDataFrame, flags, stream, data.append(message));
}

std::string OutputOf(server::ClientSession* client) {
  std::string output;
  KEEL_CHECK_OK(client->TakeOutput(&output));
  return WithByte(kRaw, output);
}

std::vector<std::string> Seeds() {
  server::ClientSession client({.authority = "member:2380"});
  const std::string preface = OutputOf(&client);
  client.Send(client.Begin("/kv/Put", absl::Seconds(5)), server::Payload("put"), true);
  const std::string unary = OutputOf(&client);
  const int32_t watch = client.Begin("/kv/Watch", std::nullopt);
  client.Send(watch, server::Payload("create"), false);
  client.Ping();
  const std::string stream = OutputOf(&client);
  client.Cancel(watch, absl::CancelledError(""));

  const std::string grpc = ":method POST\n:authority member\ncontent-type application/grpc+proto\n";
  const std::string settings_ack = FrameStep(kSettingsFrame, 1, 0, "");
  const std::string three("\0\0\0\3", 4);
  return {
      JoinRecords({preface, unary, stream, OutputOf(&client)}),
      JoinRecords({preface, settings_ack,
                   HeadersStep(kEndHeaders, 1, grpc + ":path /kv/Watch\ngrpc-encoding gzip\ntoken t\nhasleader true"),
                   MessageStep(0, 1, server::Gzip("packed"), true),
                   HeadersStep(0, 3, grpc + ":path /kv/Put\ngrpc-timeout 30S"), MessageStep(kEndStream, 3, "put"),
                   FrameStep(kPingFrame, 0, 0, "12345678"), MessageStep(kEndStream, 1, "last")}),
      // In this seed, a flow-control window of three bytes holds the responses back.
      JoinRecords({preface, FrameStep(kSettingsFrame, 0, 0, std::string("\0\4", 2) + three),
                   HeadersStep(kEndHeaders, 1, grpc + ":path /kv/Put\ngrpc-timeout 9S"), MessageStep(0, 1, "late"),
                   HeadersStep(kEndHeaders, 3, grpc + ":path /kv/Watch"), MessageStep(0, 3, "slow"),
                   FrameStep(kWindowFrame, 0, 3, three), WithByte(kWait, "\12"), FrameStep(kResetFrame, 0, 1, three),
                   HeadersStep(kEndHeaders, 5, grpc + ":path /kv/Watch"), WithByte(kGoodbye, ""),
                   WithByte(kAbort, "\3")}),
      JoinRecords({preface, HeadersStep(kEndHeaders, 1, ":method POST\n:path http://a/v3/kv/put?x\ncontent-length 2"),
                   FrameStep(kDataFrame, kEndStream, 1, "{}"),
                   HeadersStep(kEndHeaders, 3, ":method PUT\n:path /large\ncontent-length 9000"),
                   FrameStep(kDataFrame, 0, 3, "more"), HeadersStep(kEndHeaders | kEndStream, 3, "trailer 1"),
                   HeadersStep(kEndHeaders | kEndStream, 5, grpc + ":path /kv/Unknown")}),
      JoinRecords({preface, HeadersStep(0, 1, grpc + ":path /kv/Put\nlong *"), MessageStep(kEndStream, 1, "put")}),
  };
}

}  // namespace session_target

Target RpcSessionTarget() { return {"rpc_session", &session_target::Seeds, &session_target::Run}; }

}  // namespace keel::fuzz
