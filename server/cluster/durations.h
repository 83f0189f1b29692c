#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/time/time.h"

namespace keel::server {

// How long things took that happen with every request, counted by the bounds E(start, 2, count) of the contract. The
// library's histogram takes a lock for each; here it is two atomic adds, and the histogram gets what has come together
// when somebody wants to see it. Thread-safe.
template <uint64_t start_us, size_t count>
class Durations {
 public:
  // In seconds.
  static std::vector<double> Bounds() {
    std::vector<double> bounds;
    for (size_t i = 0; i < count; ++i) bounds.push_back(static_cast<double>(start_us << i) / 1e6);
    return bounds;
  }

  void Add(absl::Duration took) {
    const int64_t ns = std::max(absl::ToInt64Nanoseconds(took), int64_t{1});
    // What took as long as a bound says is below it.
    const auto bucket = static_cast<size_t>(std::bit_width(static_cast<uint64_t>(ns - 1) / (start_us * 1000)));
    buckets_[std::min(bucket, count)].fetch_add(1, std::memory_order_relaxed);
    sum_ns_.fetch_add(ns, std::memory_order_relaxed);
  }

  // What has been added since the last time. `histogram` is one of the library's with these bounds.
  template <typename Histogram>
  void MoveTo(Histogram* histogram) {
    std::vector<double> added;
    for (auto& bucket : buckets_) added.push_back(static_cast<double>(bucket.exchange(0, std::memory_order_relaxed)));
    histogram->ObserveMultiple(added, static_cast<double>(sum_ns_.exchange(0, std::memory_order_relaxed)) / 1e9);
  }

 private:
  std::array<std::atomic<uint64_t>, count + 1> buckets_{};
  std::atomic<int64_t> sum_ns_{0};
};

// Of etcd_server_request_duration_seconds.
using RequestDurations = Durations<1000, 14>;

}  // namespace keel::server
