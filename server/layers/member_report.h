#pragma once

#include <cstdint>

namespace keel::server {

// The member's condition, for a protocol that has its own monitoring.
struct MemberReport {
  enum class Detail { kBrief, kWithCounters };  // The counters take some milliseconds.

  bool takes_commands = true;  // It is false if the cluster is too old for layers, or has the alarm CORRUPT.
  bool is_full = false;
  // Only a leader counts these other members.
  int connected = 0;
  int synced_voters = 0;
  int synced_learners = 0;
  int synced_observers = 0;

  // These are the counters.
  int64_t open_descriptors = 0;
  int64_t descriptors_max = 0;
  int64_t leader_changes = 0;
  int64_t log_syncs = 0;
  int64_t log_sync_millis = 0;
};

}  // namespace keel::server
