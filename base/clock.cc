#include "base/clock.h"

#include <time.h>

#include <cstdint>

namespace keel {
namespace {

class MonotonicClock : public Clock {
 public:
  absl::Time Now() const override {
    timespec now{};
    clock_gettime(CLOCK_MONOTONIC, &now);  // The clock of std::chrono::steady_clock.
    return absl::FromUnixNanos(int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec);
  }
};

}  // namespace

const Clock& Clock::Real() {
  // The clock is never destroyed, because the scheduler's threads still read it while the process exits.
  static const auto* const clock = new MonotonicClock;
  return *clock;
}

}  // namespace keel
