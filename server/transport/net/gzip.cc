#include "server/transport/net/gzip.h"

#include <zlib.h>

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace keel::server {
namespace {

constexpr int kGzipWindowBits = 15 + 16;  // Selects the largest window and the gzip header (zlib.h, inflateInit2).
constexpr int kMemoryLevel = 8;           // zlib's default.
constexpr size_t kFirstRoomBytes = 4u << 10;

Bytef* BytesOf(std::string_view text) { return reinterpret_cast<Bytef*>(const_cast<char*>(text.data())); }

absl::Status Damaged(const z_stream& stream, int result) {
  const char* const what = stream.msg != nullptr ? stream.msg : (result == Z_BUF_ERROR ? "it ends too early" : "");
  return absl::InvalidArgumentError(absl::StrCat("damaged gzip data: ", what));
}

}  // namespace

absl::StatusOr<std::string> Gunzip(std::string_view packed, size_t bytes_max) {
  z_stream stream{};
  KEEL_CHECK_EQ(inflateInit2(&stream, kGzipWindowBits), Z_OK);
  const absl::Cleanup end = [&stream] { inflateEnd(&stream); };
  stream.next_in = BytesOf(packed);
  stream.avail_in = static_cast<uInt>(packed.size());
  std::string bytes;
  size_t size = 0;
  while (true) {
    // The buffer grows to one byte over the limit, which detects output that is too large.
    if (size == bytes.size()) bytes.resize(std::min(std::max(2 * size, kFirstRoomBytes), bytes_max + 1));
    stream.next_out = BytesOf(bytes) + size;
    stream.avail_out = static_cast<uInt>(bytes.size() - size);
    const int result = inflate(&stream, Z_NO_FLUSH);
    size = bytes.size() - stream.avail_out;
    if (size > bytes_max)
      return absl::ResourceExhaustedError(absl::StrCat("larger than ", bytes_max, " when unpacked"));
    if (result == Z_STREAM_END) {
      if (stream.avail_in == 0) break;
      inflateReset(&stream);
    } else if (result != Z_OK) {
      return Damaged(stream, result);
    }
  }
  bytes.resize(size);
  return bytes;
}

std::string Gzip(std::string_view bytes) {
  z_stream stream{};
  KEEL_CHECK_EQ(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kGzipWindowBits, kMemoryLevel, Z_DEFAULT_STRATEGY),
                Z_OK);
  const absl::Cleanup end = [&stream] { deflateEnd(&stream); };
  std::string packed(deflateBound(&stream, bytes.size()), '\0');
  stream.next_in = BytesOf(bytes);
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = BytesOf(packed);
  stream.avail_out = static_cast<uInt>(packed.size());
  KEEL_CHECK_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
  packed.resize(packed.size() - stream.avail_out);
  return packed;
}

}  // namespace keel::server
