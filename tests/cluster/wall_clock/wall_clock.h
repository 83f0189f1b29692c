#pragma once

// A wall clock that a test can set, as clock_settime() would, for a process of its own: the test's, which links
// keel_test_wall_clock, or another one that is started with WallClock::Environment().

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"

namespace keel::test {

class WallClock {
 public:
  // This process's.
  WallClock();
  // That of the processes started with Environment(). `file` is made here, and must outlive them.
  explicit WallClock(std::string file);
  // Goes right again.
  ~WallClock() { shift_->store(0); }
  WallClock(const WallClock&) = delete;
  WallClock& operator=(const WallClock&) = delete;

  // Who waits for a point of wall time then waits for so much less, as with a real clock. The monotonic clock goes on.
  void Step(absl::Duration by) { shift_->fetch_add(absl::ToInt64Nanoseconds(by)); }

  // "NAME=value" each.
  std::vector<std::string> Environment() const;

 private:
  const std::string file_;
  std::atomic<int64_t>* const shift_;  // In nanoseconds.
};

}  // namespace keel::test
