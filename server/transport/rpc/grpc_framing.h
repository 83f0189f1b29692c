#pragma once

// How gRPC puts messages and statuses into HTTP/2: a prefix of five bytes before each message, and a status text that
// is percent-encoded.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace keel::server {

inline constexpr size_t kGrpcPrefixBytes = 5;  // Compressed or not, and the length.

struct GrpcPrefix {
  explicit GrpcPrefix(size_t message_bytes);
  std::string_view view() const { return {bytes, sizeof bytes}; }

  char bytes[kGrpcPrefixBytes];
};

// Puts together again the messages of one stream. Thread-compatible.
class MessageReader {
 public:
  explicit MessageReader(size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  // The client has said that it may compress messages so. Before the first one.
  void ExpectGzip() { gzip_ = true; }

  // Adds the messages that `bytes` complete to `messages`, unpacked. Not OK: what comes is no message, or one that is
  // too large, which is known before any of it is kept, or before more than that has been unpacked.
  //   kInternal           compressed without having been announced, or damaged
  //   kResourceExhausted  "grpc: received message larger than max (N vs. M)"
  absl::Status Take(std::string_view bytes, std::vector<std::string>* messages);

  // Some of a message is there, and not all of it.
  bool is_amid() const { return prefix_size_ > 0; }
  // So much of it is kept; until this is called, after which nothing may be taken any more.
  size_t part_bytes() const { return message_.size(); }
  void DropPart() { message_ = std::string(); }

 private:
  absl::Status CheckPrefix();
  absl::Status Unpack();

  const size_t message_bytes_max_;
  bool gzip_ = false;
  char prefix_[kGrpcPrefixBytes];
  size_t prefix_size_ = 0;
  size_t wanted_ = 0;  // Bytes of the message, once its prefix is there.
  std::string message_;
};

// As the value of grpc-message: printable ASCII without the percent sign stays.
std::string PercentEncode(std::string_view text);
std::string PercentDecode(std::string_view text);

}  // namespace keel::server
