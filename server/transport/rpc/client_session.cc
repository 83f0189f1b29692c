#include "server/transport/rpc/client_session.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/string_view.h"
#include "server/transport/rpc/grpc_framing.h"
#include "server/transport/rpc/http2_fields.h"
#include "server/transport/rpc/outgoing_bytes.h"

namespace keel::server {
namespace {

constexpr int32_t kWideWindowBytes = 1 << 30;
// Output is taken in parts, so that a large message is not in memory twice.
constexpr size_t kPieceBytes = 256u << 10;
// An unassigned HTTP/2 setting id, used to mark a connection (see MarkedFirstBytes()).
constexpr int32_t kMark = 0x4b4c;
constexpr absl::Duration kDeadlineMax = absl::Hours(24);

std::string_view View(const uint8_t* bytes, size_t size) { return {reinterpret_cast<const char*>(bytes), size}; }

// Formats a grpc-timeout header, which has at most eight digits and a unit.
std::string TimeoutText(absl::Duration timeout) {
  const absl::Duration left = std::clamp(timeout, absl::Milliseconds(1), kDeadlineMax);
  return absl::StrCat(absl::ToInt64Milliseconds(left), "m");
}

}  // namespace

struct ClientSession::Call {
  Call(int32_t call_id, size_t message_bytes_max) : id(call_id), reader(message_bytes_max) {}

  const int32_t id;
  MessageReader reader;
  std::string http_status;
  std::string grpc_status;
  std::string grpc_message;
  bool has_ended = false;  // Further input for this call is ignored.

  OutgoingBytes outgoing;
  bool sends_no_more = false;
};

// The callbacks that nghttp2 calls.
struct ClientSession::Callbacks {
  static ClientSession& Of(void* user) { return *static_cast<ClientSession*>(user); }

  static int OnHeader(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
                      const uint8_t* value, size_t value_size, uint8_t, void* user) {
    ClientSession& self = Of(user);
    if (Call* const call = self.Find(frame->hd.stream_id)) {
      self.OnHeader(call, View(name, name_size), View(value, value_size));
    }
    return 0;
  }

  static int OnDataChunk(nghttp2_session*, uint8_t, int32_t id, const uint8_t* data, size_t size, void* user) {
    ClientSession& self = Of(user);
    if (Call* const call = self.Find(id)) self.OnData(call, View(data, size));
    return 0;
  }

  static int OnFrameReceived(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code != NGHTTP2_NO_ERROR) {
      const std::string_view why = View(frame->goaway.opaque_data, frame->goaway.opaque_data_len);
      const bool wants_tls = frame->goaway.error_code == NGHTTP2_INADEQUATE_SECURITY;
      Of(user).goodbye_ = wants_tls ? absl::UnauthenticatedError(ToAbsl(why)) : absl::UnavailableError(ToAbsl(why));
    }
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) return 0;
    ClientSession& self = Of(user);
    if (Call* const call = self.Find(frame->hd.stream_id)) self.OnEndOfStream(call);
    return 0;
  }

  // Ends a call that was never sent, because the server sent GOAWAY first.
  static int OnFrameNotSent(nghttp2_session*, const nghttp2_frame* frame, int error, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS) return 0;
    ClientSession& self = Of(user);
    if (Call* const call = self.Find(frame->hd.stream_id)) {
      self.End(call, self.Unanswered("the call was not sent", nghttp2_strerror(error)));
      self.calls_.erase(frame->hd.stream_id);
    }
    return 0;
  }

  static int OnStreamClose(nghttp2_session*, int32_t id, uint32_t error, void* user) {
    ClientSession& self = Of(user);
    if (Call* const call = self.Find(id)) {
      self.End(call, self.Unanswered("the call was reset", nghttp2_http2_strerror(error)));
      self.calls_.erase(id);
    }
    return 0;
  }

  static ssize_t ReadOutgoing(nghttp2_session*, int32_t id, uint8_t*, size_t size, uint32_t* flags,
                              nghttp2_data_source*, void* user) {
    const Call* const call = Of(user).Find(id);
    if (call == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    const size_t count = std::min(size, call->outgoing.size());
    if (count == 0 && !call->sends_no_more) return NGHTTP2_ERR_DEFERRED;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (count == call->outgoing.size() && call->sends_no_more) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(count);
  }

  static int WriteOutgoing(nghttp2_session*, nghttp2_frame* frame, const uint8_t* header, size_t size,
                           nghttp2_data_source*, void* user) {
    constexpr size_t kFrameHeaderBytes = 9;
    ClientSession& self = Of(user);
    Call* const call = self.Find(frame->hd.stream_id);
    if (call == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    self.out_->append(View(header, kFrameHeaderBytes));
    call->outgoing.MoveTo(self.out_, size);
    return self.out_->size() < kPieceBytes ? 0 : NGHTTP2_ERR_PAUSE;
  }

  static nghttp2_session_callbacks* Make() {
    nghttp2_session_callbacks* callbacks = nullptr;
    KEEL_CHECK_EQ(nghttp2_session_callbacks_new(&callbacks), 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, &OnHeader);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, &OnDataChunk);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, &OnFrameReceived);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, &OnFrameNotSent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, &OnStreamClose);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, &WriteOutgoing);
    return callbacks;
  }
};

ClientSession::ClientSession(const Options& options) : options_(options) {
  static const nghttp2_session_callbacks* const callbacks = Callbacks::Make();
  KEEL_CHECK_EQ(nghttp2_session_client_new(&session_, callbacks, this), 0);
  const nghttp2_settings_entry settings[] = {
      {kMark, 1},  // The mark must come first; see MarkedFirstBytes().
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, static_cast<uint32_t>(kWideWindowBytes)},
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, 1},
      {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
  };
  const size_t skipped = options_.is_marked ? 0 : 1;
  KEEL_CHECK_EQ(nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings + skipped, std::size(settings) - skipped),
                0);
  KEEL_CHECK_EQ(nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kWideWindowBytes), 0);
}

ClientSession::~ClientSession() { nghttp2_session_del(session_); }

std::string_view ClientSession::MarkedFirstBytes() {
  // The bytes are the preface, the header of a SETTINGS frame, and the frame's first entry.
  static const std::string* const bytes = new std::string(std::string(NGHTTP2_CLIENT_MAGIC, NGHTTP2_CLIENT_MAGIC_LEN) +
                                                          std::string("\x00\x00\x18\x04\x00\x00\x00\x00\x00", 9) +
                                                          std::string("\x4b\x4c\x00\x00\x00\x01", 6));
  return *bytes;
}

ClientSession::Call* ClientSession::Find(int32_t call) const {
  const auto found = calls_.find(call);
  return found == calls_.end() ? nullptr : found->second.get();
}

bool ClientSession::accepts_calls() const { return nghttp2_session_check_request_allowed(session_) != 0; }

int32_t ClientSession::Begin(const std::string& method, std::optional<absl::Duration> timeout) {
  std::vector<nghttp2_nv> request = {FixedField(":method", "POST"),
                                     FixedField(":scheme", options_.is_tls ? "https" : "http"),
                                     NamedField(":path", method),
                                     NamedField(":authority", options_.authority),
                                     FixedField("content-type", "application/grpc"),
                                     FixedField("te", "trailers")};
  const std::string timeout_text = timeout.has_value() ? TimeoutText(*timeout) : "";
  if (timeout.has_value()) request.push_back(NamedField("grpc-timeout", timeout_text));
  nghttp2_data_provider outgoing{};
  outgoing.read_callback = &Callbacks::ReadOutgoing;
  const int32_t id = nghttp2_submit_request(session_, nullptr, request.data(), request.size(), &outgoing, nullptr);
  KEEL_CHECK(id > 0) << nghttp2_strerror(id);
  calls_.emplace(id, std::make_unique<Call>(id, options_.message_bytes_max));
  return id;
}

void ClientSession::Send(int32_t call, Payload message, bool is_last) {
  Call* const sender = Find(call);
  if (sender == nullptr || sender->has_ended || sender->sends_no_more) return;
  sender->outgoing.Add(std::move(message));
  sender->sends_no_more = is_last;
  nghttp2_session_resume_data(session_, call);  // This fails harmlessly if the stream is not waiting for data.
}

bool ClientSession::has_sent_all(int32_t call) const {
  const Call* const sender = Find(call);
  return sender == nullptr || sender->outgoing.empty();
}

void ClientSession::Cancel(int32_t call, const absl::Status& status) {
  Call* const cancelled = Find(call);
  if (cancelled == nullptr || cancelled->has_ended) return;
  End(cancelled, status);
  Reset(*cancelled, NGHTTP2_CANCEL);
}

void ClientSession::End(Call* call, absl::Status status) {
  if (std::exchange(call->has_ended, true)) return;
  call->outgoing.Clear();
  call->sends_no_more = true;
  events_.push_back({.kind = Event::Kind::kEnded, .call = call->id, .message = "", .status = std::move(status)});
}

absl::Status ClientSession::Unanswered(std::string_view what, const char* why) const {
  return goodbye_.ok() ? absl::UnavailableError(absl::StrCat(ToAbsl(what), ": ", why)) : goodbye_;
}

void ClientSession::Reset(const Call& call, uint32_t error) {
  nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, call.id, error);
}

void ClientSession::OnHeader(Call* call, std::string_view name, std::string_view value) {
  if (name == ":status") {
    call->http_status = value;
  } else if (name == "grpc-status") {
    call->grpc_status = value;
  } else if (name == "grpc-message") {
    call->grpc_message = value;
  }
}

void ClientSession::OnData(Call* call, std::string_view bytes) {
  if (call->has_ended) return;
  const absl::Status status = call->reader.Take(bytes, &read_);
  for (std::string& message : read_) {
    events_.push_back(
        {.kind = Event::Kind::kMessage, .call = call->id, .message = std::move(message), .status = absl::OkStatus()});
  }
  read_.clear();
  if (!status.ok()) Cancel(call->id, status);
}

void ClientSession::OnEndOfStream(Call* call) {
  int code = 0;
  // If this side is still sending, the stream is reset below, because the server has stopped reading.
  const bool still_sends = !call->sends_no_more || !call->outgoing.empty();
  if (call->http_status != "200") {
    End(call, absl::UnavailableError(absl::StrCat("HTTP status ", call->http_status)));
  } else if (!absl::SimpleAtoi(ToAbsl(call->grpc_status), &code)) {
    End(call, absl::UnavailableError("the call ended without a gRPC status"));
  } else {
    End(call, absl::Status(static_cast<absl::StatusCode>(code), PercentDecode(call->grpc_message)));
  }
  if (still_sends) Reset(*call, NGHTTP2_NO_ERROR);
}

absl::Status ClientSession::Receive(std::string_view bytes) {
  const ssize_t read = nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  if (read >= 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("HTTP/2: ", nghttp2_strerror(static_cast<int>(read))));
}

void ClientSession::TakeEvents(std::vector<Event>* events) {
  if (events->empty()) return events->swap(events_);
  std::move(events_.begin(), events_.end(), std::back_inserter(*events));
  events_.clear();
}

void ClientSession::Ping() { nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr); }

absl::Status ClientSession::TakeOutput(std::string* out) {
  out_ = out;
  while (out->size() < kPieceBytes) {
    const uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &bytes);
    if (size < 0) {
      return absl::UnavailableError(absl::StrCat("HTTP/2: ", nghttp2_strerror(static_cast<int>(size))));
    }
    if (size == 0) break;
    out->append(View(bytes, static_cast<size_t>(size)));
  }
  return absl::OkStatus();
}

bool ClientSession::is_over() const {
  return nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0;
}

}  // namespace keel::server
