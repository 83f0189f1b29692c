#include "server/transport/rpc/long_headers.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/bytes.h"

namespace keel::server {
namespace {

constexpr size_t kHeaderBytes = 9;  // The size of a frame header (RFC 9113, section 4.1).
constexpr uint8_t kHeadersFrame = 0x1;
constexpr uint8_t kResetFrame = 0x3;
constexpr size_t kResetBytes = 4;
constexpr uint8_t kContinuationFrame = 0x9;
constexpr uint8_t kEndHeaders = 0x4;
constexpr uint8_t kPadded = 0x8;
constexpr uint8_t kHasPriority = 0x20;
constexpr size_t kPriorityBytes = 5;
constexpr size_t kFramePayloadMax = 16u << 10;  // Every receiver accepts frames of this size.

// Header values above kValueBytesMax (NGHTTP2_HD_MAX_NV) are cut to kValueBytesKept. That still overflows and clears
// the HPACK dynamic table, as the full value did at the client, so the two tables stay in sync.
constexpr uint64_t kValueBytesMax = 64u << 10;
constexpr size_t kValueBytesKept = 8u << 10;

struct Frame {
  size_t length;
  uint8_t type;
  uint8_t flags;
  uint32_t stream;
};

uint8_t ByteAt(std::string_view bytes, size_t at) { return static_cast<uint8_t>(bytes[at]); }

// REQUIRES: `bytes` holds at least kHeaderBytes.
Frame ReadFrame(std::string_view bytes) {
  return {.length = static_cast<size_t>(ByteAt(bytes, 0) << 16 | ByteAt(bytes, 1) << 8 | ByteAt(bytes, 2)),
          .type = ByteAt(bytes, 3),
          .flags = ByteAt(bytes, 4),
          .stream = ReadBigEndian32(bytes.data() + 5) & 0x7fffffff};
}

bool GoesOnInOthers(const Frame& frame) { return frame.type == kHeadersFrame && (frame.flags & kEndHeaders) == 0; }

// Updates `last_stream`, and returns true if the frame resets a client stream (odd id) that has not begun. Returns
// false for a malformed frame, so that nghttp2 refuses it.
bool TrackStreams(const Frame& frame, uint32_t* last_stream) {
  if (frame.type == kHeadersFrame) *last_stream = std::max(*last_stream, frame.stream);
  return frame.type == kResetFrame && frame.length == kResetBytes && frame.stream % 2 == 1 &&
         frame.stream > *last_stream;
}

void AppendFrame(std::string_view header, uint8_t type, uint8_t flags, std::string_view payload, std::string* out) {
  for (const int shift : {16, 8, 0}) out->push_back(static_cast<char>(payload.size() >> shift));
  out->push_back(static_cast<char>(type));
  out->push_back(static_cast<char>(flags));
  out->append(header.substr(5, 4));  // The stream id.
  out->append(payload);
}

// Walks through an HPACK header block (RFC 7541, section 6) without decompressing it.
class BlockReader {
 public:
  explicit BlockReader(std::string_view block) : rest_(block) {}

  bool AtEnd() const { return rest_.empty(); }
  size_t Left() const { return rest_.size(); }

  // Reads an integer with a prefix of `prefix_bits`. These methods return nullopt if the block is malformed.
  std::optional<uint64_t> TakeInteger(int prefix_bits) {
    if (rest_.empty()) return std::nullopt;
    const uint64_t all = (1u << prefix_bits) - 1;
    uint64_t value = ByteAt(rest_, 0) & all;
    rest_.remove_prefix(1);
    if (value < all) return value;
    for (int shift = 0; shift <= 28 && !rest_.empty(); shift += 7) {
      const uint8_t byte = ByteAt(rest_, 0);
      rest_.remove_prefix(1);
      value += static_cast<uint64_t>(byte & 0x7f) << shift;
      if ((byte & 0x80) == 0) return value;
    }
    return std::nullopt;
  }
  std::optional<std::string_view> TakeText() {
    const std::optional<uint64_t> size = TakeInteger(7);
    if (!size.has_value() || *size > rest_.size()) return std::nullopt;
    const std::string_view text = rest_.substr(0, *size);
    rest_.remove_prefix(*size);
    return text;
  }
  uint8_t First() const { return ByteAt(rest_, 0); }

 private:
  std::string_view rest_;
};

void AppendPlainText(std::string_view text, std::string* out) {
  constexpr size_t kPrefix = 0x7f;
  out->push_back(static_cast<char>(kPrefix));
  size_t rest = text.size() - kPrefix;
  for (; rest >= 0x80; rest >>= 7) out->push_back(static_cast<char>(0x80 | (rest & 0x7f)));
  out->push_back(static_cast<char>(rest));
  out->append(text);
}

// Returns the block with its overlong values shortened. Returns nullopt if it has none, or is malformed, which nghttp2
// will report.
std::optional<std::string> Shorten(std::string_view block) {
  BlockReader reader(block);
  std::string shorter;
  size_t copied = 0;
  while (!reader.AtEnd()) {
    const uint8_t first = reader.First();
    const bool indexed = (first & 0x80) != 0;
    const bool sizes_table = !indexed && (first & 0xe0) == 0x20;
    const int prefix_bits = indexed ? 7 : (first & 0x40) != 0 ? 6 : sizes_table ? 5 : 4;
    const std::optional<uint64_t> index = reader.TakeInteger(prefix_bits);
    if (!index.has_value()) return std::nullopt;
    if (indexed || sizes_table) continue;
    if (*index == 0 && !reader.TakeText().has_value()) return std::nullopt;
    const size_t value_at = block.size() - reader.Left();
    const std::optional<std::string_view> value = reader.TakeText();
    if (!value.has_value()) return std::nullopt;
    if (value->size() <= kValueBytesMax) continue;
    shorter.append(block.substr(copied, value_at - copied));
    AppendPlainText(value->substr(0, kValueBytesKept), &shorter);
    copied = block.size() - reader.Left();
  }
  if (copied == 0) return std::nullopt;
  shorter.append(block.substr(copied));
  return shorter;
}

// Returns one request's header frames with any overlong values shortened.
std::string Rewrite(std::string frames) {
  const std::string_view header = std::string_view(frames).substr(0, kHeaderBytes);
  const Frame first = ReadFrame(header);
  std::string_view payload = std::string_view(frames).substr(kHeaderBytes, first.length);
  if ((first.flags & kPadded) != 0) {
    if (payload.empty() || ByteAt(payload, 0) >= payload.size()) return frames;
    payload = payload.substr(1, payload.size() - 1 - ByteAt(payload, 0));
  }
  const size_t priority_bytes = (first.flags & kHasPriority) != 0 ? kPriorityBytes : 0;
  if (payload.size() < priority_bytes) return frames;
  std::string block(payload.substr(priority_bytes));
  for (size_t at = kHeaderBytes + first.length; at < frames.size();) {
    const size_t length = ReadFrame(std::string_view(frames).substr(at)).length;
    block.append(frames, at + kHeaderBytes, length);
    at += kHeaderBytes + length;
  }
  const std::optional<std::string> shorter = Shorten(block);
  if (!shorter.has_value()) return frames;

  const std::string all = std::string(payload.substr(0, priority_bytes)) + *shorter;
  std::string out;
  for (size_t at = 0; at < all.size(); at += kFramePayloadMax) {
    const bool last = all.size() - at <= kFramePayloadMax;
    const auto flags =
        static_cast<uint8_t>((at == 0 ? first.flags & ~(kPadded | kEndHeaders) : 0) | (last ? kEndHeaders : 0));
    AppendFrame(header, at == 0 ? kHeadersFrame : kContinuationFrame, flags,
                std::string_view(all).substr(at, kFramePayloadMax), &out);
  }
  return out;
}

}  // namespace

std::string_view LongHeaders::Next(std::string_view* bytes) {
  if (collecting_) return Collect(bytes);
  if (dropping_ > 0) {
    const size_t count = std::min(dropping_, bytes->size());
    bytes->remove_prefix(count);
    dropping_ -= count;
    return {};
  }
  if (!frame_header_.empty() || (passing_ == 0 && bytes->size() < kFrameHeaderBytes)) return CompleteFrameHeader(bytes);
  size_t end = std::min(passing_, bytes->size());
  passing_ -= end;
  while (passing_ == 0 && bytes->size() - end >= kFrameHeaderBytes) {
    const Frame frame = ReadFrame(bytes->substr(end));
    if (const bool resets_idle = TrackStreams(frame, &last_stream_); resets_idle) {
      if (end == 0) dropping_ = kFrameHeaderBytes + frame.length;
      break;
    }
    if (GoesOnInOthers(frame)) {
      if (end > 0) break;
      collecting_ = true;
      return Collect(bytes);
    }
    const size_t there = std::min(kFrameHeaderBytes + frame.length, bytes->size() - end);
    passing_ = kFrameHeaderBytes + frame.length - there;
    end += there;
  }
  const std::string_view passed = bytes->substr(0, end);
  bytes->remove_prefix(end);
  return passed;
}

std::string_view LongHeaders::CompleteFrameHeader(std::string_view* bytes) {
  const size_t count = std::min(kFrameHeaderBytes - frame_header_.size(), bytes->size());
  frame_header_.append(bytes->substr(0, count));
  bytes->remove_prefix(count);
  if (frame_header_.size() < kFrameHeaderBytes) return {};
  const Frame frame = ReadFrame(frame_header_);
  out_ = std::exchange(frame_header_, {});
  if (const bool resets_idle = TrackStreams(frame, &last_stream_); resets_idle) {
    dropping_ = frame.length;
    return {};
  }
  if (!GoesOnInOthers(frame)) {
    passing_ = frame.length;
    return out_;
  }
  collecting_ = true;
  frames_ = std::exchange(out_, {});
  return {};
}

std::string_view LongHeaders::Collect(std::string_view* bytes) {
  while (true) {
    // This collects up to the end of a frame's header first, and then up to the end of the frame.
    size_t wanted = next_frame_ + kFrameHeaderBytes;
    if (frames_.size() >= wanted) wanted += ReadFrame(std::string_view(frames_).substr(next_frame_)).length;
    const size_t count = std::min(wanted - frames_.size(), bytes->size());
    frames_.append(bytes->substr(0, count));
    bytes->remove_prefix(count);
    if (frames_.size() < wanted) return {};
    const Frame frame = ReadFrame(std::string_view(frames_).substr(next_frame_));
    const bool whole = frames_.size() == next_frame_ + kFrameHeaderBytes + frame.length;
    const bool belongs = next_frame_ == 0 || frame.type == kContinuationFrame;
    const bool ends = whole && next_frame_ > 0 && (frame.flags & kEndHeaders) != 0;
    const bool too_long = next_frame_ + frame.length > header_bytes_max_;
    if (ends || !belongs || too_long) {
      collecting_ = false;
      next_frame_ = 0;
      passing_ = whole ? 0 : frame.length;
      out_ = ends && belongs && !too_long ? Rewrite(std::exchange(frames_, {})) : std::exchange(frames_, {});
      return out_;
    }
    if (whole) next_frame_ = frames_.size();
  }
}

}  // namespace keel::server
