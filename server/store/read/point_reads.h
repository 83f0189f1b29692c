#pragma once

#include <sys/resource.h>

#include <atomic>
#include <cstdint>
#include <utility>

#include "absl/time/time.h"

namespace keel::server {

// Whether single keys are read on the thread that finds them readable, which is one of raft's: as long as that does not
// wait for the disk. Once it did, for a second all go to a reader. Thread-safe.
class PointReads {
 public:
  bool MayRunHere(absl::Time now) const {
    return now >= absl::FromUnixNanos(not_before_.load(std::memory_order_relaxed));
  }

  // One has run here.
  void Ran(absl::Time begin, absl::Time end) {
    if (end - begin < kSlow) return;
    // Or it has only been pushed aside by another thread.
    thread_local int64_t blocks_read = 0;
    rusage usage{};
    getrusage(RUSAGE_THREAD, &usage);
    if (std::exchange(blocks_read, usage.ru_inblock) != usage.ru_inblock) {
      not_before_.store(absl::ToUnixNanos(end + absl::Seconds(1)), std::memory_order_relaxed);
    }
  }

 private:
  static constexpr absl::Duration kSlow = absl::Microseconds(50);  // The page cache takes a tenth.

  std::atomic<int64_t> not_before_ = 0;
};

}  // namespace keel::server
