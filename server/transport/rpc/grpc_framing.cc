#include "server/transport/rpc/grpc_framing.h"

#include <algorithm>
#include <charconv>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/check.h"
#include "server/transport/net/gzip.h"

namespace keel::server {
namespace {

// The first byte of a message's prefix.
constexpr char kPlain = 0;
constexpr char kCompressed = 1;

}  // namespace

GrpcPrefix::GrpcPrefix(size_t message_bytes) {
  KEEL_CHECK(message_bytes <= UINT32_MAX) << message_bytes;
  bytes[0] = kPlain;
  for (int i = 0; i < 4; ++i) bytes[1 + i] = static_cast<char>(message_bytes >> (8 * (3 - i)));
}

absl::Status MessageReader::Take(std::string_view bytes, std::vector<std::string>* messages) {
  while (!bytes.empty()) {
    if (prefix_size_ < kGrpcPrefixBytes) {
      const size_t count = std::min(bytes.size(), kGrpcPrefixBytes - prefix_size_);
      std::memcpy(prefix_ + prefix_size_, bytes.data(), count);
      prefix_size_ += count;
      bytes.remove_prefix(count);
      if (prefix_size_ < kGrpcPrefixBytes) return absl::OkStatus();
      if (absl::Status status = CheckPrefix(); !status.ok()) return status;
    }
    const size_t count = std::min(bytes.size(), wanted_ - message_.size());
    message_.append(bytes.substr(0, count));
    bytes.remove_prefix(count);
    if (message_.size() < wanted_) return absl::OkStatus();
    if (prefix_[0] == kCompressed) {
      if (absl::Status status = Unpack(); !status.ok()) return status;
    }
    messages->push_back(std::exchange(message_, {}));
    prefix_size_ = 0;
  }
  return absl::OkStatus();
}

absl::Status MessageReader::CheckPrefix() {
  if (prefix_[0] != kPlain && prefix_[0] != kCompressed) {
    return absl::InternalError(
        absl::StrCat("grpc: received unexpected payload format ", static_cast<unsigned char>(prefix_[0])));
  }
  if (prefix_[0] == kCompressed && !gzip_) {
    return absl::InternalError("grpc: compressed flag set with identity or empty encoding");
  }
  wanted_ = 0;
  for (int i = 1; i <= 4; ++i) wanted_ = wanted_ << 8 | static_cast<unsigned char>(prefix_[i]);
  if (wanted_ > message_bytes_max_) {
    return absl::ResourceExhaustedError(
        absl::StrCat("grpc: received message larger than max (", wanted_, " vs. ", message_bytes_max_, ")"));
  }
  return absl::OkStatus();
}

absl::Status MessageReader::Unpack() {
  absl::StatusOr<std::string> message = Gunzip(message_, message_bytes_max_);
  if (absl::IsResourceExhausted(message.status())) {
    return absl::ResourceExhaustedError(
        absl::StrCat("grpc: received message after decompression larger than max ", message_bytes_max_));
  }
  if (!message.ok()) {
    return absl::InternalError(
        absl::StrCat("grpc: failed to decompress the received message: ", message.status().message()));
  }
  message_ = *std::move(message);
  return absl::OkStatus();
}

std::string PercentEncode(std::string_view text) {
  std::string encoded;
  for (const char c : text) {
    if (c >= 0x20 && c <= 0x7e && c != '%') {
      encoded.push_back(c);
    } else {
      absl::StrAppendFormat(&encoded, "%%%02X", static_cast<unsigned char>(c));
    }
  }
  return encoded;
}

std::string PercentDecode(std::string_view text) {
  std::string decoded;
  for (size_t i = 0; i < text.size(); ++i) {
    const char* const digits = text.data() + i + 1;
    unsigned char byte = 0;
    if (text[i] == '%' && i + 2 < text.size() && std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
      decoded.push_back(static_cast<char>(byte));
      i += 2;
    } else {
      decoded.push_back(text[i]);
    }
  }
  return decoded;
}

}  // namespace keel::server
