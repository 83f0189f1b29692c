#pragma once

#include <prometheus/histogram.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/time/time.h"

namespace keel::server {

// Like Durations, but with the bucket bounds of grpc_server_handling_seconds, which are not powers of two. Thread-safe.
class HandlingDurations {
 public:
  // Returns the bucket bounds in seconds.
  static std::vector<double> Bounds() {
    std::vector<double> bounds;
    bounds.reserve(kBoundsMs.size());
    for (const int64_t ms : kBoundsMs) bounds.push_back(static_cast<double>(ms) / 1e3);
    return bounds;
  }

  void Add(absl::Duration took) {
    const int64_t ns = std::max(absl::ToInt64Nanoseconds(took), int64_t{0});
    size_t bucket = 0;
    while (bucket < kBoundsMs.size() && ns > kBoundsMs[bucket] * 1000000) ++bucket;
    counts_[bucket].fetch_add(1, std::memory_order_relaxed);
    total_ns_.fetch_add(ns, std::memory_order_relaxed);
  }

  // Adds the counts since the last call to `histogram`, which must have the same bounds.
  void MoveTo(prometheus::Histogram* histogram) {
    std::vector<double> added(counts_.size());
    std::transform(counts_.begin(), counts_.end(), added.begin(),
                   [](std::atomic<uint64_t>& count) { return static_cast<double>(count.exchange(0)); });
    histogram->ObserveMultiple(added, static_cast<double>(total_ns_.exchange(0)) / 1e9);
  }

 private:
  static constexpr std::array<int64_t, 11> kBoundsMs = {5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000};

  std::array<std::atomic<uint64_t>, kBoundsMs.size() + 1> counts_{};
  std::atomic<int64_t> total_ns_{0};
};

}  // namespace keel::server
