#include "server/transport/rpc/rpc_session.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/errors.h"
#include "base/string_view.h"
#include "server/transport/rpc/grpc_framing.h"
#include "server/transport/rpc/http2_fields.h"
#include "server/transport/rpc/rpc_stream.h"

namespace keel::server {
namespace {

// Much more than a call needs: some clients carry along what other servers want to know. Nor does nghttp2 take more
// frames of headers than hold as much.
constexpr uint32_t kHeaderBytesMax = 128u << 10;
constexpr size_t kFieldOverheadBytes = 32;  // Which HTTP/2 counts for each header (RFC 9113, section 6.5.2).
// What a status says of the request may be as long as that, and clients take less.
constexpr size_t kStatusTextMax = 2048;
// Output is taken in pieces, so that a large message is not there twice.
constexpr size_t kOutputBytes = 128u << 10;
// The next part of a tail is produced while the last bytes of the previous one are sent.
constexpr size_t kPartLowWaterBytes = 512u << 10;
// Two-way streams, which carry events and renewals, get a connection's window before other answers do. Otherwise the
// small answers to a client's writes pass the large events of those writes, and it writes faster than it can watch. A
// stream that is not read runs out of its own window, and holds up nothing. An answer yields for at most this time.
constexpr absl::Duration kYieldedTimeMax = absl::Milliseconds(500);
// The session learns the time only from input, of which a client with a wide window sends little.
constexpr size_t kYieldedBytesMax = 16u << 20;
// After either limit, all calls take turns for these bytes.
constexpr size_t kSharedBytes = 1u << 20;

// Of small answers, which no budget counts, that a client may leave unread before it gets no others; and so many
// refusals, or frames that are of no open call, before it is sent away.
constexpr size_t kUnreadBytesMax = 64u << 20;
constexpr int kTurnedDownMax = 10000;
constexpr size_t kStrayFramesMax = 10000;
// Calls that a client may reset before their answer has begun: so many at once, as when it cancels all that it has in
// flight, and one more for each interval.
constexpr int kResetBurst = 100000;
constexpr absl::Duration kResetInterval = absl::Milliseconds(1);
// What a call takes besides its headers, and a refusal that is not sent yet besides its text.
constexpr size_t kCallBytes = 512;
constexpr size_t kRefusalBytes = 512;
// Sessions report what their calls take in these steps, so that a few calls cost no access to a shared counter.
constexpr size_t kCallBytesStep = 32u << 10;

constexpr std::string_view kContentType = "application/grpc";
constexpr std::string_view kGzip = "gzip";

std::string_view Text(const uint8_t* bytes, size_t size) { return {reinterpret_cast<const char*>(bytes), size}; }

absl::Status Broken(const char* what, int error) {
  return absl::UnavailableError(absl::StrCat("HTTP/2: ", what, ": ", nghttp2_strerror(error)));
}

std::string StatusText(const absl::Status& status) {
  return PercentEncode(ToStd(status.message()).substr(0, kStatusTextMax));
}

// Calls of one urgency take turns: by default the oldest is sent to its end first, however large it is.
void SetUrgency(nghttp2_session* session, int32_t call, uint32_t urgency) {
  const nghttp2_extpri takes_turns = {.urgency = urgency, .inc = 1};
  nghttp2_session_change_extpri_stream_priority(session, call, &takes_turns, 0);
}

bool IsGrpc(std::string_view content_type) {
  if (!content_type.starts_with(kContentType)) return false;
  content_type.remove_prefix(kContentType.size());
  return content_type.empty() || content_type.front() == '+' || content_type.front() == ';';
}

}  // namespace

// What nghttp2 calls, on its own terms.
struct RpcSession::Callbacks {
  static RpcSession& Of(void* user) { return *static_cast<RpcSession*>(user); }
  static Stream* Find(nghttp2_session* session, int32_t id) {
    return static_cast<Stream*>(nghttp2_session_get_stream_user_data(session, id));
  }

  static int OnBeginHeaders(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
    RpcSession& self = Of(user);
    if (self.refuses_calls_) return 0;
    auto stream = std::make_unique<Stream>(frame->hd.stream_id, self.options_.message_bytes_max);
    nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, stream.get());
    self.streams_.emplace(frame->hd.stream_id, std::move(stream));
    SetUrgency(session, frame->hd.stream_id, NGHTTP2_EXTPRI_DEFAULT_URGENCY);
    return 0;
  }

  static int OnHeader(nghttp2_session* session, const nghttp2_frame* frame, const uint8_t* name_bytes, size_t name_size,
                      const uint8_t* value_bytes, size_t value_size, uint8_t, void* user) {
    RpcSession& self = Of(user);
    Stream* const stream = Find(session, frame->hd.stream_id);
    if (stream == nullptr || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
    stream->header_bytes += name_size + value_size + kFieldOverheadBytes;
    if (stream->header_bytes > kHeaderBytesMax) return 0;  // Not kept, and refused when all have come.
    const std::string_view name = Text(name_bytes, name_size);
    const std::string_view value = Text(value_bytes, value_size);
    if (stream->is_http() && !name.starts_with(':')) stream->http->headers.emplace_back(name, value);
    if (name == ":path") {
      self.OnPath(stream, value);
    } else if (name == ":method") {
      stream->http_method = value;
    } else if (name == ":authority") {
      stream->authority = value;
    } else if (name == "content-type") {
      stream->content_type = value;
    } else if (name == "grpc-timeout") {
      stream->headers.timeout = ParseTimeout(value);
      if (!stream->headers.timeout.has_value()) stream->bad_timeout = value;
    } else if (name == "grpc-encoding") {
      stream->encoding = value;
    } else {
      stream->headers.AddMetadata(name, value);
    }
    return 0;
  }

  static int OnDataChunk(nghttp2_session* session, uint8_t, int32_t id, const uint8_t* data, size_t size, void* user) {
    nghttp2_session_consume_connection(session, size);
    if (Stream* const stream = Find(session, id)) Of(user).OnData(stream, Text(data, size));
    return 0;
  }

  static int OnFrameReceived(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    RpcSession& self = Of(user);
    if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) self.OnPing();
    if (frame->hd.type == NGHTTP2_RST_STREAM) self.OnReset(Find(session, frame->hd.stream_id));
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    Stream* const stream = Find(session, frame->hd.stream_id);
    if (stream == nullptr) return 0;
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) self.OnRequest(stream);
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) self.OnHalfClose(stream);
    return 0;
  }

  static int OnFrameSent(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    Of(user).pings_.OnSent();
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0 ||
        nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) != 0) {
      return 0;
    }
    // A client that has not ended its side is told that nobody listens.
    Stream* const stream = Find(session, frame->hd.stream_id);
    if (stream != nullptr && stream->is_http()) {
      Of(user).AwaitHttpEnd(stream);
    } else {
      nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
  }

  static int OnStreamClose(nghttp2_session* session, int32_t id, uint32_t, void* user) {
    RpcSession& self = Of(user);
    const auto closed = self.streams_.find(id);
    if (closed == self.streams_.end()) return 0;
    Stream& stream = *closed->second;
    if (stream.called && stream.method->lasts) self.Tell(Event::Kind::kClosed, stream);
    self.loose_bytes_ -= stream.outgoing.loose_bytes() + stream.own_bytes;
    self.SetCallBytes(self.call_bytes_ - stream.own_bytes);
    self.unread_bytes_ -= stream.outgoing.size();
    self.DropPart(&stream);
    if (stream.turned_down) --self.turned_down_;
    nghttp2_session_set_stream_user_data(session, id, nullptr);
    self.streams_.erase(closed);
    return 0;
  }

  static ssize_t ReadOutgoing(nghttp2_session* session, int32_t id, uint8_t*, size_t size, uint32_t* flags,
                              nghttp2_data_source*, void* user) {
    Stream* const stream = Find(session, id);
    if (stream == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    const size_t count = std::min(size, stream->outgoing.size());
    const bool all = count == stream->outgoing.size();
    const bool complete = stream->finish.has_value() && stream->tail == nullptr;
    if (count == 0 && !complete) return NGHTTP2_ERR_DEFERRED;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (all && complete) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (stream->is_http()) return static_cast<ssize_t>(count);
      *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
      if (Of(user).SubmitTrailers(stream) != 0) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    return static_cast<ssize_t>(count);
  }

  static int WriteOutgoing(nghttp2_session* session, nghttp2_frame* frame, const uint8_t* header, size_t size,
                           nghttp2_data_source*, void* user) {
    constexpr size_t kFrameHeaderBytes = 9;
    RpcSession& self = Of(user);
    Stream* const stream = Find(session, frame->hd.stream_id);
    if (stream == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    self.out_->append(Text(header, kFrameHeaderBytes));
    self.ChangeOutgoing(stream, [&](OutgoingBytes* outgoing) { outgoing->MoveTo(self.out_, size); });
    stream->looks = 0;
    self.phase_bytes_ += size;
    self.RequestPart(stream);
    if (stream->room != nullptr && stream->room->Give(static_cast<int64_t>(size))) {
      self.Tell(Event::Kind::kRoom, *stream);
    }
    // Else it goes on for as long as the client's windows allow, which may be gigabytes.
    return self.out_->size() < kOutputBytes ? 0 : NGHTTP2_ERR_PAUSE;
  }

  static nghttp2_session_callbacks* Make() {
    nghttp2_session_callbacks* callbacks = nullptr;
    KEEL_CHECK_EQ(nghttp2_session_callbacks_new(&callbacks), 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, &OnBeginHeaders);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, &OnHeader);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, &OnDataChunk);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, &OnFrameReceived);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, &OnFrameSent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, &OnStreamClose);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, &WriteOutgoing);
    return callbacks;
  }
};

RpcSession::RpcSession(const Options& options, const RpcMethods* methods, std::atomic<size_t>* all_part_bytes)
    : options_(options),
      methods_(*methods),
      all_part_bytes_(*all_part_bytes),
      long_headers_(kHeaderBytesMax),
      pings_(options.ping_min_time) {
  static const nghttp2_session_callbacks* const callbacks = Callbacks::Make();
  static const nghttp2_option* const option = [] {
    nghttp2_option* made = nullptr;
    KEEL_CHECK_EQ(nghttp2_option_new(&made), 0);
    nghttp2_option_set_no_auto_window_update(made, 1);
    // Else it keeps as many of those that have ended as there may be open: without a limit, all of them.
    nghttp2_option_set_no_closed_streams(made, 1);
    // It would refuse requests whose :authority is none, and real clients send such: the path of a Unix socket, or
    // "#initially=[http://a:2379;http://b:2379]". What matters of the headers is looked at here.
    nghttp2_option_set_no_http_messaging(made, 1);
    // Calls that are cancelled are nothing unusual (each renewal of a lease by itself ends so in Go), and by default
    // more than 33 a second end the connection, with calls on it that are being served and that the client repeats.
    nghttp2_option_set_stream_reset_rate_limit(made, UINT64_MAX, UINT64_MAX);
    return made;
  }();
  KEEL_CHECK_EQ(nghttp2_session_server_new2(&session_, callbacks, this, option), 0);
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, options.call_window_bytes},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kHeaderBytesMax},
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, options.calls_max},
  };
  KEEL_CHECK_EQ(nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings)), 0);
  KEEL_CHECK_EQ(nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, options.connection_window_bytes),
                0);
}

RpcSession::~RpcSession() {
  nghttp2_session_del(session_);
  all_part_bytes_ -= part_bytes_;
  SetCallBytes(0);
}

absl::Status RpcSession::Receive(std::string_view bytes, absl::Time now) {
  now_ = now;
  while (!bytes.empty()) {
    const std::string_view next = long_headers_.Next(&bytes);
    if (next.empty()) continue;
    const ssize_t read = nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(next.data()), next.size());
    if (read < 0) return Broken("what was received", static_cast<int>(read));
  }
  // A call that its client resets is charged for nothing any more, and its answer stays until the client reads.
  if (nghttp2_session_get_outbound_queue_size(session_) > streams_.size() + kStrayFramesMax) {
    SendAway(NGHTTP2_ENHANCE_YOUR_CALM, "unread_answers");
  }
  return absl::OkStatus();
}

void RpcSession::TakeEvents(std::vector<Event>* events) {
  if (events->empty()) return events->swap(events_);
  std::move(events_.begin(), events_.end(), std::back_inserter(*events));
  events_.clear();
}

RpcSession::Stream* RpcSession::Find(int32_t call) const { return Callbacks::Find(session_, call); }

void RpcSession::Tell(Event::Kind kind, const Stream& stream) { events_.push_back({.kind = kind, .call = stream.id}); }

void RpcSession::TellCall(Stream* stream, std::string message) {
  stream->called = true;
  events_.push_back({.kind = Event::Kind::kCall,
                     .call = stream->id,
                     .method = stream->method,
                     .headers = std::move(stream->headers),
                     .message = std::move(message)});
}

void RpcSession::Charge(Stream* stream, size_t bytes) {
  stream->own_bytes += bytes;
  loose_bytes_ += bytes;
  SetCallBytes(call_bytes_ + bytes);
}

void RpcSession::SetCallBytes(size_t bytes) {
  const size_t steps =
      bytes / kCallBytesStep - std::exchange(call_bytes_, bytes) / kCallBytesStep;  // It may wrap around.
  if (steps != 0) *options_.all_call_bytes += steps * kCallBytesStep;
}

bool RpcSession::ExceedsCallShare() const {
  return call_bytes_ >= kCallBytesStep && call_bytes_ + *options_.all_call_bytes > options_.call_bytes_max;
}

void RpcSession::OnPath(Stream* stream, std::string_view path) {
  stream->headers.path = path;
  stream->method = methods_.Find(path);
  if (stream->method == nullptr && options_.http_body_bytes_max > 0) stream->http = std::make_unique<HttpRequest>();
}

void RpcSession::OnRequest(Stream* stream) {
  if (stream->content_type.starts_with(kContentType)) stream->http = nullptr;
  speaks_http_ = stream->is_http();
  static const RpcMethod http_request{.lasts = true};
  if (stream->is_http()) stream->method = &http_request;
  Charge(stream, kCallBytes + std::min<size_t>(stream->header_bytes, kHeaderBytesMax));
  if (loose_bytes_ >= kUnreadBytesMax || ExceedsCallShare()) {
    stream->turned_down = true;
    if (++turned_down_ > kTurnedDownMax) SendAway(NGHTTP2_ENHANCE_YOUR_CALM, "unread_answers");
    return Refuse(stream, stream->is_http() ? 503 : 200, options_.word_error(errors::kTooManyRequests()));
  }
  if (stream->header_bytes > kHeaderBytesMax) {
    return Refuse(stream, 431,
                  absl::ResourceExhaustedError(absl::StrCat("grpc: received headers larger than max (",
                                                            stream->header_bytes, " vs. ", kHeaderBytesMax, ")")));
  }
  if (stream->is_http()) return OnHttpRequest(stream);
  if (stream->http_method != "POST") {
    return Refuse(stream, 405, absl::InternalError(absl::StrCat("a call is a POST, not a ", stream->http_method)));
  }
  if (!IsGrpc(stream->content_type)) {
    return Refuse(
        stream, 415,
        absl::InvalidArgumentError(absl::StrCat("invalid gRPC request content-type \"", stream->content_type, "\"")));
  }
  if (stream->bad_timeout.has_value()) {
    return Refuse(stream, 400, absl::InternalError(absl::StrCat("malformed grpc-timeout: ", *stream->bad_timeout)));
  }
  if (stream->headers.timeout.has_value()) stream->deadline = now_ + *stream->headers.timeout;
  if (stream->method == nullptr) return Refuse(stream, 200, methods_.Unknown(stream->headers.path));
  if (stream->encoding == kGzip) {
    stream->reader.ExpectGzip();
  } else if (!stream->encoding.empty() && stream->encoding != "identity") {
    return Refuse(stream, 200,
                  absl::UnimplementedError(absl::StrCat("grpc: Decompressor is not installed for grpc-encoding \"",
                                                        stream->encoding, "\"")));
  }
  if (!stream->method->client_streams) return;
  if (answers_yield_) SetUrgency(session_, stream->id, NGHTTP2_EXTPRI_URGENCY_HIGH);
  TellCall(stream, {});
}

void RpcSession::OnData(Stream* stream, std::string_view bytes) {
  if (stream->is_http()) return OnHttpData(stream, bytes);
  if (stream->ended) return;  // And its window stays as it is.
  stream->held += bytes.size();
  absl::Status status = stream->reader.Take(bytes, &read_);
  for (std::string& message : read_) {
    ++stream->waiting;
    if (stream->method->client_streams) {
      events_.push_back({.kind = Event::Kind::kMessage, .call = stream->id, .message = std::move(message)});
    } else if (!stream->called) {
      TellCall(stream, std::move(message));
    }
  }
  if (!read_.empty()) stream->part_looks = 0;
  read_.clear();
  CountPart(stream);
  if (stream->part_bytes > 0 && all_part_bytes_ > options_.part_bytes_max) {
    status = options_.word_error(errors::kTooManyRequests());
  }
  if (!status.ok()) {
    stream->ended = true;
    DropPart(stream);
    return Finish(stream->id, status, std::nullopt);
  }
  if (stream->waiting == 0) GiveBack(stream);
}

void RpcSession::CountPart(Stream* stream) {
  const size_t bytes = stream->is_http() ? stream->http->body.size() : stream->reader.part_bytes();
  if (bytes == stream->part_bytes) return;
  const size_t more = bytes - std::exchange(stream->part_bytes, bytes);  // Or less: sizes wrap around.
  part_bytes_ += more;
  all_part_bytes_ += more;
}

void RpcSession::DropPart(Stream* stream) {
  stream->reader.DropPart();
  if (stream->is_http()) stream->http->body = std::string();
  CountPart(stream);
}

void RpcSession::Taken(int32_t call) {
  Stream* const stream = Find(call);
  if (stream == nullptr || stream->ended) return;
  if (--stream->waiting == 0) GiveBack(stream);
}

void RpcSession::GiveBack(Stream* stream) {
  nghttp2_session_consume_stream(session_, stream->id, std::exchange(stream->held, 0));
}

void RpcSession::OnHalfClose(Stream* stream) {
  if (std::exchange(stream->ended, true)) return;
  if (stream->is_http()) return OnHttpEnd(stream);
  if (stream->reader.is_amid() || !stream->called) {
    return Finish(stream->id, absl::InternalError("the client ended the call before its request was complete"),
                  std::nullopt);
  }
  if (stream->method->client_streams) Tell(Event::Kind::kHalfClose, *stream);
}

void RpcSession::OnReset(const Stream* stream) {
  if (stream == nullptr || stream->answering) return;
  resets_paid_at_ = std::max(resets_paid_at_, now_) + kResetInterval;
  if (resets_paid_at_ - now_ > kResetBurst * kResetInterval) SendAway(NGHTTP2_ENHANCE_YOUR_CALM, "too_many_resets");
}

void RpcSession::OnPing() {
  if (speaks_http_) return;  // Clients of HTTP know nothing of gRPC's rules.
  if (!pings_.OnPing(now_, !streams_.empty())) SendAway(NGHTTP2_ENHANCE_YOUR_CALM, "too_many_pings");
}

void RpcSession::SendAway(uint32_t error, std::string_view why) {
  if (std::exchange(leaving_, true)) return;
  refuses_calls_ = true;
  nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session_), error,
                        reinterpret_cast<const uint8_t*>(why.data()), why.size());
}

void RpcSession::Refuse(Stream* stream, int http_status, const absl::Status& status) {
  if (stream->is_http()) return RefuseHttp(stream, http_status, status.message());
  stream->ended = true;
  stream->finish = status;
  const std::string http = absl::StrCat(http_status);
  const std::string code = absl::StrCat(static_cast<int>(status.code()));
  const std::string message = StatusText(status);
  Charge(stream, kRefusalBytes + message.size());
  const nghttp2_nv answer[] = {NamedField(":status", http), FixedField("content-type", kContentType),
                               NamedField("grpc-status", code), NamedField("grpc-message", message)};
  nghttp2_submit_response(session_, stream->id, answer, std::size(answer), nullptr);
}

void RpcSession::BeginAnswer(Stream* stream) {
  stream->answering = true;
  static const nghttp2_nv answer[] = {FixedField(":status", "200"), FixedField("content-type", kContentType)};
  SubmitAnswer(stream, {answer});
}

void RpcSession::SubmitAnswer(const Stream* stream, const FieldList& headers) {
  nghttp2_data_provider outgoing{};
  outgoing.read_callback = &Callbacks::ReadOutgoing;
  nghttp2_submit_response(session_, stream->id, headers.fields.data(), headers.fields.size(), &outgoing);
}

void RpcSession::Resume(Stream* stream) {
  if (!stream->answering) return BeginAnswer(stream);
  nghttp2_session_resume_data(session_, stream->id);  // Fails while the stream does not wait for data, which is well.
}

int RpcSession::SubmitTrailers(Stream* stream) {
  if (stream->finish->ok()) {
    static const nghttp2_nv ok[] = {FixedField("grpc-status", "0")};
    return nghttp2_submit_trailer(session_, stream->id, ok, std::size(ok));
  }
  const std::string code = absl::StrCat(static_cast<int>(stream->finish->code()));
  const std::string message = StatusText(*stream->finish);
  const nghttp2_nv trailers[] = {NamedField("grpc-status", code), NamedField("grpc-message", message)};
  return nghttp2_submit_trailer(session_, stream->id, trailers, std::size(trailers));
}

template <typename Change>
void RpcSession::ChangeOutgoing(Stream* stream, Change change) {
  loose_bytes_ -= stream->outgoing.loose_bytes();
  unread_bytes_ -= stream->outgoing.size();
  change(&stream->outgoing);
  loose_bytes_ += stream->outgoing.loose_bytes();
  unread_bytes_ += stream->outgoing.size();
}

void RpcSession::AddOutgoing(Stream* stream, Payload message) {
  const auto framing = stream->is_http() ? OutgoingBytes::Framing::kNone : OutgoingBytes::Framing::kGrpc;
  ChangeOutgoing(stream, [&](OutgoingBytes* outgoing) { outgoing->Add(std::move(message), framing); });
}

void RpcSession::Send(int32_t call, Payload message, std::shared_ptr<SendRoom> room) {
  Stream* const stream = Find(call);
  if (stream == nullptr || stream->finish.has_value()) return;
  if (room != nullptr) stream->room = std::move(room);
  AddOutgoing(stream, std::move(message));
  Resume(stream);
}

void RpcSession::Finish(int32_t call, const absl::Status& status, std::optional<Payload> last) {
  Stream* const stream = Find(call);
  if (stream == nullptr || stream->finish.has_value()) return;
  if (!status.ok() && !stream->answering) return Refuse(stream, 200, status);
  if (last.has_value()) {
    stream->tail = last->tail;
    if (stream->tail != nullptr) stream->tail_bytes = stream->tail->size();
    AddOutgoing(stream, *std::move(last));
    RequestPart(stream);
  }
  stream->finish = status;
  Resume(stream);
}

void RpcSession::RequestPart(Stream* stream) {
  if (stream->tail == nullptr || stream->part_requested || stream->outgoing.size() >= kPartLowWaterBytes) return;
  stream->part_requested = true;
  events_.push_back({.kind = Event::Kind::kPartWanted, .call = stream->id, .tail = stream->tail});
}

void RpcSession::AddPart(int32_t call, absl::StatusOr<Payload> part) {
  Stream* const stream = Find(call);
  if (stream == nullptr || stream->tail == nullptr) return;
  stream->part_requested = false;
  if (part.ok()) {
    const size_t size = part->size();
    KEEL_CHECK(size > 0 && size <= stream->tail_bytes) << "a part of " << size << " bytes, of " << stream->tail_bytes;
    stream->tail_bytes -= size;
    ChangeOutgoing(stream,
                   [&](OutgoingBytes* outgoing) { outgoing->Add(*std::move(part), OutgoingBytes::Framing::kNone); });
    if (stream->tail_bytes == 0) stream->tail = nullptr;
    RequestPart(stream);
  } else {
    stream->finish = std::move(part).status();
    stream->tail = nullptr;
  }
  Resume(stream);
}

void RpcSession::Abort(int32_t call) {
  if (Stream* const stream = Find(call)) {
    ChangeOutgoing(stream, [](OutgoingBytes* outgoing) { outgoing->Clear(); });
    stream->tail = nullptr;
    DropPart(stream);
    // Nothing is added any more, however long it takes to tell the client.
    stream->ended = true;
    stream->finish = absl::CancelledError("");
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, call, NGHTTP2_CANCEL);
  }
}

std::vector<int32_t> RpcSession::DropLate(absl::Time now) {
  std::vector<int32_t> dropped;
  for (const auto& [call, stream] : streams_) {
    // While messages before it have not been used, the client may have no room for the rest.
    const bool stuck = stream->part_bytes > 0 && stream->waiting == 0 && ++stream->part_looks > kLooksMax;
    if (stream->outgoing.empty() && !stuck) continue;
    const bool may_wait = stream->method->client_streams && !stream->finish.has_value();
    const bool neglected = !may_wait && ++stream->looks > kLooksMax;
    if (stuck || neglected || now >= stream->deadline) dropped.push_back(call);
  }
  for (const int32_t call : dropped) Abort(call);
  return dropped;
}

void RpcSession::Ping() { nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr); }

void RpcSession::SayGoodbye() {
  refuses_calls_ = true;
  nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session_),
                        NGHTTP2_NO_ERROR, nullptr, 0);
}

void RpcSession::ReviewUrgencies() {
  const bool has_yielded = phase_bytes_ >= kYieldedBytesMax || now_ - phase_begin_ >= kYieldedTimeMax;
  if (answers_yield_ ? !has_yielded : phase_bytes_ < kSharedBytes) return;
  answers_yield_ = !answers_yield_;
  phase_begin_ = now_;
  phase_bytes_ = 0;
  for (const auto& [call, stream] : streams_) {
    if (stream->method == nullptr || !stream->method->client_streams) continue;
    SetUrgency(session_, call, answers_yield_ ? NGHTTP2_EXTPRI_URGENCY_HIGH : NGHTTP2_EXTPRI_DEFAULT_URGENCY);
  }
}

absl::Status RpcSession::TakeOutput(std::string* out) {
  out_ = out;
  ReviewUrgencies();
  while (out->size() < kOutputBytes) {
    const uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &bytes);
    if (size < 0) return Broken("what is sent", static_cast<int>(size));
    if (size == 0) break;
    out->append(Text(bytes, static_cast<size_t>(size)));
  }
  return absl::OkStatus();
}

bool RpcSession::has_unsent() const {
  return nghttp2_session_want_write(session_) != 0 ||
         std::any_of(streams_.begin(), streams_.end(), [](const auto& stream) {
           return !stream.second->outgoing.empty() || stream.second->finish.has_value();
         });
}

bool RpcSession::is_over() const {
  return nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0;
}

}  // namespace keel::server
