#pragma once

#include <chrono>
#include <cstdint>

namespace keel::server {

// The times at which this member applied one command, for the slow log and traces. They never affect the state.
struct ApplyTiming {
  using Instant = std::chrono::steady_clock::time_point;

  uint64_t index = 0;          // The log entry's index. Zero if nothing was measured.
  uint64_t batch_entries = 0;  // Entries that were applied in the same batch, this one included.
  Instant batch_began = {};
  Instant execute_began = {};
  Instant execute_ended = {};
  Instant store_began = {};  // When writing the batch to the state store began.
  Instant store_ended = {};
};

}  // namespace keel::server
