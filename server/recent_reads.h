#pragma once

// Whether clients have lately read this member's state. Noting a read takes no lock and reads no clock.

#include <atomic>

#include "absl/time/time.h"

namespace keel::server {

class RecentReads {
 public:
  static constexpr absl::Duration kWindow = absl::Seconds(1);

  // Thread-safe.
  void Note() {
    if (!has_new_.load(std::memory_order_relaxed)) has_new_.store(true, std::memory_order_relaxed);
  }

  // A read counts for kWindow from the first call after the read. One thread at a time.
  bool Any(absl::Time now) {
    if (has_new_.exchange(false, std::memory_order_relaxed)) until_ = now + kWindow;
    return now < until_;
  }

 private:
  std::atomic<bool> has_new_ = false;
  absl::Time until_ = absl::InfinitePast();
};

}  // namespace keel::server
