#pragma once

// Lets a test shift the wall clock of its own process, which must link keel_test_shifted_time, or of a process started
// with WallClock::Environment().

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"

namespace keel::test {

class WallClock {
 public:
  // Controls this process's clock.
  WallClock();
  // Controls the clock of processes started with Environment(). It creates `file`, which must outlive them.
  explicit WallClock(std::string file);
  // Resets the shift.
  ~WallClock() { shift_->store(0); }
  WallClock(const WallClock&) = delete;
  WallClock& operator=(const WallClock&) = delete;

  // Moves the clock forward, or back if `by` is negative. A wait with a wall-clock deadline gets shorter or longer, as
  // with a real clock. The monotonic clock is unaffected.
  void Step(absl::Duration by) { shift_->fetch_add(absl::ToInt64Nanoseconds(by)); }

  // Returns the environment variables ("NAME=value") that make a child process use this clock.
  std::vector<std::string> Environment() const;

 private:
  const std::string file_;
  std::atomic<int64_t>* const shift_;  // In nanoseconds.
};

}  // namespace keel::test
