#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "absl/time/time.h"
#include "server/cluster/apply_timing.h"
#include "server/store/caller.h"

namespace keel::server {

// When the stages of one request ended. A stage begins where the previous stage ended, the first one when the request
// was received. Filled for every unary request, so it allocates nothing. Thread-compatible.
struct RequestTimeline {
  enum class Stage : uint8_t {
    kAdmit,       // Parsing, admission, authentication and authorization.
    kProposal,    // From the proposal to its result; `apply` divides this stage further.
    kCompaction,  // Waiting for a physical compaction.
    kReadIndex,   // Waiting for the leader's read index, and for this member to apply up to it.
    kQueue,       // Waiting for a reader thread and for reply memory.
    kRead,        // Reading the keyspace.
    kHandle,      // A handler's work that has no stage of its own.
  };
  struct Mark {
    absl::Time ended;
    Stage stage = Stage::kAdmit;
  };

  // When all slots are taken, the last slot is reused and its time counts for the new stage.
  void End(Stage stage, absl::Time now) {
    if (size < slots.size()) ++size;
    slots[size - 1] = {.ended = now, .stage = stage};
  }

  std::span<const Mark> marks() const { return {slots.data(), size}; }

  // Whether the last stage is one that a handler follows with work of its own.
  bool is_handling() const {
    return size > 0 && (slots[size - 1].stage == Stage::kAdmit || slots[size - 1].stage == Stage::kReadIndex);
  }

  std::array<Mark, 8> slots = {};
  size_t size = 0;
  ApplyTiming apply = {};

  // The store notes these when the request ends.
  std::shared_ptr<const auth::Identity> identity = nullptr;
  int64_t revision = 0;
  bool was_delayed = false;  // A refusal was held back on purpose, which does not count as latency.
};

}  // namespace keel::server
