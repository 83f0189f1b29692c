#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"

namespace keel::server {

struct Payload;

// The end of a message that is too large to be held in memory: its length is known, and its bytes are produced part by
// part while the connection sends them.
class PayloadTail {
 public:
  virtual ~PayloadTail() = default;
  // Of all parts together.
  virtual size_t size() const = 0;
  // Produces the next part, which is not empty and has no tail. One call at a time; `done` runs on any thread. An error
  // ends the call in the middle of its message.
  using PartDone = absl::AnyInvocable<void(absl::StatusOr<Payload>)>;
  virtual void Next(PartDone done) = 0;
};

// The bytes of one message on their way out: `first`, the blocks, then the tail. `held` is released when the last
// block has been written to the connection, or dropped with its call.
struct Payload {
  Payload() = default;
  explicit Payload(std::string bytes) : first(std::move(bytes)) {}

  size_t size() const {
    size_t bytes = first.size() + (tail != nullptr ? tail->size() : 0);
    for (const std::string& block : blocks) bytes += block.size();
    return bytes;
  }
  // REQUIRES: no tail.
  std::string ToString() && {
    std::string all = std::move(first);
    for (const std::string& block : blocks) all += block;
    return all;
  }

  std::string first;
  std::vector<std::string> blocks;
  std::shared_ptr<const void> held;
  std::shared_ptr<PayloadTail> tail;  // Only in the message that finishes a call, and if ServerCall::sends_tails().
};

}  // namespace keel::server
