#pragma once

// Encodes and decodes the Raft messages of one link with the production codec. Most messages are heartbeats or their
// responses and equal the link's previous message, so Encode() and Decode() each cache their last result.
// Owned by one thread.

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "raft/message.h"

namespace keel::sim {

class LinkCodec {
 public:
  // The result is valid until the next call.
  const std::string& Encode(const raft::Message& message);
  absl::StatusOr<raft::Message> Decode(const std::string& bytes);

 private:
  struct Result {
    std::optional<raft::Message> message;
    std::string bytes;
  };

  Result encoded_;
  Result decoded_;
};

}  // namespace keel::sim
