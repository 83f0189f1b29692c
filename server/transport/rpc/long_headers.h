#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace keel::server {

// Stands between a connection and nghttp2, which ends a connection with a header of more than 64 KiB; clients may send
// such metadata, and servers that they know ignore it. Here its value becomes shorter on the way. No header that the
// store looks at is that long.
//
// nghttp2 also ends a connection on RST_STREAM for a stream that has not begun. gRPC's C core sends that frame for a
// call that is cancelled before its headers have left, so the frame is dropped here.
//
// A request's headers are only looked at when they do not fit in one frame; all else passes as it is.
// Thread-compatible.
class LongHeaders {
 public:
  // Of one request, compressed. With more than that its frames pass as they are.
  explicit LongHeaders(size_t header_bytes_max) : header_bytes_max_(header_bytes_max) {}

  // Takes some bytes off the front of what the client has sent, and returns what nghttp2 is to read for them, perhaps
  // nothing yet. Valid until the next call. REQUIRES: !bytes->empty().
  std::string_view Next(std::string_view* bytes);

 private:
  static constexpr size_t kFrameHeaderBytes = 9;
  static constexpr size_t kPrefaceBytes = 24;

  std::string_view CompleteFrameHeader(std::string_view* bytes);
  std::string_view Collect(std::string_view* bytes);

  const size_t header_bytes_max_;
  size_t passing_ = kPrefaceBytes;  // Bytes of a frame, or of the preface, that pass unseen.
  size_t dropping_ = 0;             // Bytes that are still to come of a dropped frame.
  uint32_t last_stream_ = 0;        // The highest stream that the client has begun.
  std::string frame_header_;        // Some of one, when the rest is still on its way.
  bool collecting_ = false;         // The frames of a request's headers.
  std::string frames_;
  size_t next_frame_ = 0;  // Where in them the first one that is not whole begins.
  std::string out_;
};

}  // namespace keel::server
