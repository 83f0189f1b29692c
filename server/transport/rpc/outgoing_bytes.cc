#include "server/transport/rpc/outgoing_bytes.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "server/transport/rpc/grpc_framing.h"

namespace keel::server {
namespace {

// Copied behind what is there, instead of kept as it is.
constexpr size_t kSmallBytes = 4u << 10;
constexpr size_t kChunkBytes = 32u << 10;
constexpr size_t kFewChunks = 2;
constexpr size_t kSentChunksMax = 64;

}  // namespace

void OutgoingBytes::Add(Payload message, Framing framing) {
  const bool crowded = chunks_.size() >= kFewChunks;
  if (framing == Framing::kGrpc) Append(GrpcPrefix(message.size()).view());
  if (crowded && message.blocks.empty() && message.held == nullptr && message.first.size() <= kSmallBytes) {
    return Append(message.first);
  }
  if (!message.first.empty()) Adopt(std::move(message.first), message.held);
  for (std::string& block : message.blocks) Adopt(std::move(block), message.held);
}

void OutgoingBytes::Clear() { *this = OutgoingBytes(); }

void OutgoingBytes::Append(std::string_view bytes) {
  size_ += bytes.size();
  loose_bytes_ += bytes.size();
  const bool fits = first_ < chunks_.size() && chunks_.back().held == nullptr &&
                    chunks_.back().bytes.size() + bytes.size() <= kChunkBytes;
  if (!fits) chunks_.emplace_back();
  chunks_.back().bytes.append(bytes);
}

void OutgoingBytes::Adopt(std::string bytes, std::shared_ptr<const void> held) {
  size_ += bytes.size();
  if (held == nullptr) loose_bytes_ += bytes.size();
  chunks_.push_back({.bytes = std::move(bytes), .held = std::move(held)});
}

void OutgoingBytes::MoveTo(std::string* out, size_t bytes) {
  size_ -= bytes;
  while (bytes > 0) {
    Chunk& chunk = chunks_[first_];
    const size_t count = std::min(bytes, chunk.bytes.size() - offset_);
    out->append(chunk.bytes, offset_, count);
    bytes -= count;
    if (chunk.held == nullptr) loose_bytes_ -= count;
    offset_ += count;
    if (offset_ < chunk.bytes.size()) return;
    chunk = Chunk();
    ++first_;
    offset_ = 0;
  }
  if (first_ == chunks_.size() || first_ >= kSentChunksMax) {
    chunks_.erase(chunks_.begin(), chunks_.begin() + static_cast<ptrdiff_t>(first_));
    first_ = 0;
  }
}

}  // namespace keel::server
