#pragma once

#include <atomic>
#include <cstdint>

namespace keel::server {

// What the slow log and the trace exporter count. Shared, because the metrics outlive both. Thread-safe.
struct TraceCounters {
  std::atomic<uint64_t> slow_requests = 0;  // Logged or not.
  // Sampled requests, by what became of their spans.
  std::atomic<uint64_t> exported = 0;
  std::atomic<uint64_t> dropped_queue_full = 0;
  std::atomic<uint64_t> dropped_export_failed = 0;
  // Spans of exported requests that the collector reported as rejected.
  std::atomic<uint64_t> spans_rejected = 0;
};

}  // namespace keel::server
