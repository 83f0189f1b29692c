#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "absl/time/time.h"
#include "server/cluster/apply_timing.h"
#include "server/store/caller.h"

namespace keel::server {

// A timeline records when the stages of one request ended. The first stage begins when the request is received, and
// each other one where the previous one ended. It allocates nothing, because every unary request has one.
// Thread-compatible.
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

  // Records that `stage` ended at `now`. If `slots` is full, the previous stage is merged into this one.
  void End(Stage stage, absl::Time now) {
    if (size < slots.size()) ++size;
    slots[size - 1] = {.ended = now, .stage = stage};
  }

  std::span<const Mark> marks() const { return {slots.data(), size}; }

  // Returns true if the request is in its handler, which runs after kAdmit or kReadIndex.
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
