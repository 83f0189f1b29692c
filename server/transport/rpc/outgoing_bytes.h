#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "server/transport/rpc/payload.h"

namespace keel::server {

// Messages of one stream that wait to be sent. What is large is not copied.
// Thread-compatible.
class OutgoingBytes {
 public:
  enum class Framing { kGrpc, kNone };
  void Add(Payload message, Framing framing = Framing::kGrpc);
  void Clear();
  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  // Of those, what nothing else holds to account (Payload::held).
  size_t loose_bytes() const { return loose_bytes_; }

  // Moves the next `bytes` to the end of `out`, and lets go of what has been sent as a whole.
  // REQUIRES: bytes <= size().
  void MoveTo(std::string* out, size_t bytes);

 private:
  struct Chunk {
    std::string bytes;
    std::shared_ptr<const void> held;
  };

  void Append(std::string_view bytes);
  void Adopt(std::string bytes, std::shared_ptr<const void> held);

  absl::InlinedVector<Chunk, 2> chunks_;
  size_t first_ = 0;   // Of chunks_: those before have been sent.
  size_t offset_ = 0;  // Of the first chunk, as much has been sent.
  size_t size_ = 0;
  size_t loose_bytes_ = 0;
};

}  // namespace keel::server
