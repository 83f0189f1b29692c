#pragma once

#include <chrono>
#include <cstdint>

namespace keel::server {

// When this member applied one command, for the slow log and traces. Nothing of it flows back into the state.
struct ApplyTiming {
  using Instant = std::chrono::steady_clock::time_point;

  uint64_t index = 0;          // Of the log entry; 0: nothing was measured.
  uint64_t batch_entries = 0;  // Entries that were applied in the same batch, this one included.
  Instant batch_began = {};
  Instant execute_began = {};
  Instant execute_ended = {};
  Instant store_began = {};  // The batch is written to the state store.
  Instant store_ended = {};
};

}  // namespace keel::server
