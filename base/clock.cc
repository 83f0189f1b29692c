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
  static const MonotonicClock clock;
  return clock;
}

}  // namespace keel
