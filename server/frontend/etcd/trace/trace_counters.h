#pragma once

#include <atomic>
#include <cstdint>

namespace keel::server {

// The counters of the slow log and the trace exporter. The metrics share ownership, as they outlive both. Thread-safe.
struct TraceCounters {
  std::atomic<uint64_t> slow_requests = 0;  // Includes the requests that got no log line.
  // These count the sampled requests that were exported or dropped.
  std::atomic<uint64_t> exported = 0;
  std::atomic<uint64_t> dropped_queue_full = 0;
  std::atomic<uint64_t> dropped_export_failed = 0;
  // Spans of exported requests that the collector reported as rejected.
  std::atomic<uint64_t> spans_rejected = 0;
};

}  // namespace keel::server
