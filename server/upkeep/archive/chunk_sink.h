#pragma once

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace keel::server::archive {

// Receives a stream of bytes, one chunk at a time. An error ends the stream.
using ChunkSink = absl::FunctionRef<absl::Status(std::string_view chunk)>;

// Returns a sink that collects the stream in `bytes`.
inline auto AppendTo(std::string* bytes) {
  return [bytes](std::string_view chunk) {
    bytes->append(chunk);
    return absl::OkStatus();
  };
}

}  // namespace keel::server::archive
