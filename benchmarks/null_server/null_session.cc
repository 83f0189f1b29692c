#include "benchmarks/null_server/null_session.h"

#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "proto/etcdserver_kv.pb.h"
#include "server/rpc/delayed_ping_ack.h"
#include "server/rpc/grpc_framing.h"

namespace keel::bench {
namespace {

using namespace std::string_view_literals;

constexpr size_t kFrameHeaderBytes = 9;
constexpr size_t kCallsMax = 100'000;
constexpr uint32_t kReceiveWindow = 1 << 30;

// HPACK. The first response adds content-type and grpc-status to the client's table, and later ones refer to both.
constexpr std::string_view kFirstHeaders = "\210\137\020application/grpc";
constexpr std::string_view kFirstTrailers = "\100\013grpc-status\0010";
constexpr std::string_view kHeaders = "\210\277";
constexpr std::string_view kTrailers = "\276";
constexpr std::string_view kUnimplemented = "\210\017\020\020application/grpc\000\013grpc-status\00212"sv;

std::string BigEndian(uint32_t value) {
  std::string bytes;
  AppendBigEndian32(value, &bytes);
  return bytes;
}

template <typename Response>
std::string GrpcMessage(Response response) {
  response.mutable_header()->set_cluster_id(1);
  response.mutable_header()->set_member_id(1);
  response.mutable_header()->set_revision(1);
  response.mutable_header()->set_raft_term(1);
  const std::string bytes = response.SerializeAsString();
  return std::string(server::GrpcPrefix(bytes.size()).view()) + bytes;
}

// Has the sizes of the keys and values in scripts/bench.
etcdserverpb::RangeResponse OneKey() {
  etcdserverpb::RangeResponse response;
  response.set_count(1);
  auto& kv = *response.add_kvs();
  kv.set_key(std::string(16, '0'));
  kv.set_value(std::string(256, 'v'));
  return response;
}

// Null: the method is not implemented.
const std::string* ResponseTo(std::string_view path) {
  static const std::string kPut = GrpcMessage(etcdserverpb::PutResponse());
  static const std::string kRange = GrpcMessage(OneKey());
  if (path == "/etcdserverpb.KV/Put") return &kPut;
  return path == "/etcdserverpb.KV/Range" ? &kRange : nullptr;
}

std::string_view Text(const uint8_t* bytes, size_t size) { return {reinterpret_cast<const char*>(bytes), size}; }

}  // namespace

NullSession::NullSession() {
  nghttp2_hd_inflater* inflater = nullptr;
  KEEL_CHECK_EQ(nghttp2_hd_inflate_new(&inflater), 0);
  inflater_.reset(inflater);
  const std::string initial_window = {0, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE};
  AddFrame(NGHTTP2_SETTINGS, 0, 0, initial_window + BigEndian(kReceiveWindow));
  AddFrame(NGHTTP2_WINDOW_UPDATE, 0, 0, BigEndian(kReceiveWindow));
}

bool NullSession::Receive(std::string_view bytes) {
  input_ += bytes;
  std::string_view rest = input_;
  if (!has_preface_) {
    if (rest.size() < NGHTTP2_CLIENT_MAGIC_LEN) return true;
    if (!rest.starts_with(NGHTTP2_CLIENT_MAGIC)) return false;
    rest.remove_prefix(NGHTTP2_CLIENT_MAGIC_LEN);
    has_preface_ = true;
  }
  while (rest.size() >= kFrameHeaderBytes) {
    const size_t size = ReadBigEndian32(rest.data()) >> 8;
    if (rest.size() < kFrameHeaderBytes + size) break;
    if (!OnFrame(static_cast<uint8_t>(rest[3]), static_cast<uint8_t>(rest[4]), ReadBigEndian32(&rest[5]),
                 rest.substr(kFrameHeaderBytes, size))) {
      return false;
    }
    rest.remove_prefix(kFrameHeaderBytes + size);
  }
  input_.erase(0, input_.size() - rest.size());
  AnswerWithinWindow();
  return receiving_.size() + complete_.size() <= kCallsMax;
}

bool NullSession::OnFrame(uint8_t type, uint8_t flags, uint32_t stream, std::string_view payload) {
  switch (type) {
    case NGHTTP2_HEADERS:
      return flags == NGHTTP2_FLAG_END_HEADERS && OnHeaders(stream, payload);
    case NGHTTP2_DATA:
      OnData(stream, payload.size(), (flags & NGHTTP2_FLAG_END_STREAM) != 0);
      break;
    case NGHTTP2_RST_STREAM:
      receiving_.erase(stream);
      break;
    case NGHTTP2_SETTINGS:
      if (flags != NGHTTP2_FLAG_ACK) AddFrame(NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, "");
      break;
    case NGHTTP2_PING:
      AckPing();
      unacked_ping_ = payload;
      break;
    case NGHTTP2_WINDOW_UPDATE:
      if (payload.size() != sizeof(uint32_t)) return false;
      if (stream == 0) send_window_ += ReadBigEndian32(payload.data());
      break;
    default:
      break;
  }
  return true;
}

bool NullSession::OnHeaders(uint32_t stream, std::string_view block) {
  const std::string* response = nullptr;
  for (int flags = 0; (flags & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
    nghttp2_nv field{};
    const ssize_t used = nghttp2_hd_inflate_hd2(inflater_.get(), &field, &flags,
                                                reinterpret_cast<const uint8_t*>(block.data()), block.size(), 1);
    if (used < 0) return false;
    block.remove_prefix(static_cast<size_t>(used));
    if (Text(field.name, field.namelen) == ":path") response = ResponseTo(Text(field.value, field.valuelen));
  }
  nghttp2_hd_inflate_end_headers(inflater_.get());
  if (response == nullptr) {
    AddFrame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS | NGHTTP2_FLAG_END_STREAM, stream, kUnimplemented);
  } else {
    receiving_[stream] = response;
  }
  return true;
}

void NullSession::OnData(uint32_t stream, size_t size, bool is_last) {
  received_since_update_ += static_cast<uint32_t>(size);
  if (received_since_update_ >= kReceiveWindow / 2) {
    AddFrame(NGHTTP2_WINDOW_UPDATE, 0, 0, BigEndian(std::exchange(received_since_update_, 0)));
  }
  if (!is_last) return;
  if (const auto call = receiving_.extract(stream)) complete_.push_back({stream, call.mapped()});
}

void NullSession::AnswerWithinWindow() {
  for (; !complete_.empty() && complete_.front().response->size() <= send_window_; complete_.pop_front()) {
    const auto [stream, response] = complete_.front();
    const bool is_first = answered_++ == 0;
    AddFrame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, stream, is_first ? kFirstHeaders : kHeaders);
    AddFrame(NGHTTP2_DATA, 0, stream, *response);
    AddFrame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS | NGHTTP2_FLAG_END_STREAM, stream,
             is_first ? kFirstTrailers : kTrailers);
    send_window_ -= response->size();
    sent_since_ping_ += response->size();
  }
  // A delayed ack saves the client work, as it does at Keel.
  if (sent_since_ping_ >= server::DelayedPingAck::kOutputBytesMax) AckPing();
}

void NullSession::AckPing() {
  sent_since_ping_ = 0;
  if (!unacked_ping_.empty()) AddFrame(NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, std::exchange(unacked_ping_, {}));
}

void NullSession::AddFrame(uint8_t type, uint8_t flags, uint32_t stream, std::string_view payload) {
  AppendBigEndian32(static_cast<uint32_t>(payload.size()) << 8 | type, &output_);
  output_ += static_cast<char>(flags);
  AppendBigEndian32(stream, &output_);
  output_ += payload;
}

}  // namespace keel::bench
