#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace keel::server {

// Filters a connection's input before nghttp2, which closes the connection on a header of more than 64 KiB. Clients may
// send such metadata and etcd ignores it, so the filter shortens the value. The store uses no header of that length.
//
// nghttp2 also ends a connection on RST_STREAM for a stream that has not begun. gRPC's C core sends that frame for a
// call that is cancelled before its headers have left, so the frame is dropped here.
//
// A request's headers are examined only if they span several frames. All other input passes unchanged.
// Thread-compatible.
class LongHeaders {
 public:
  // The frames of a request with more than `header_bytes_max` of compressed headers pass unchanged.
  explicit LongHeaders(size_t header_bytes_max) : header_bytes_max_(header_bytes_max) {}

  // Consumes some bytes from the front of the client's input, and returns the bytes for nghttp2, possibly none. The
  // result is valid until the next call. REQUIRES: !bytes->empty().
  std::string_view Next(std::string_view* bytes);

 private:
  static constexpr size_t kFrameHeaderBytes = 9;
  static constexpr size_t kPrefaceBytes = 24;

  std::string_view CompleteFrameHeader(std::string_view* bytes);
  std::string_view Collect(std::string_view* bytes);

  const size_t header_bytes_max_;
  size_t passing_ = kPrefaceBytes;  // The remaining bytes of a frame, or of the preface, that pass unexamined.
  size_t dropping_ = 0;             // The remaining bytes of a dropped frame.
  uint32_t last_stream_ = 0;        // The highest stream that the client has begun.
  std::string frame_header_;        // The first bytes of a frame header that is split across reads.
  bool collecting_ = false;         // The header frames of a request are being collected.
  std::string frames_;
  size_t next_frame_ = 0;  // The offset of the first incomplete frame in the collected bytes.
  std::string out_;
};

}  // namespace keel::server
