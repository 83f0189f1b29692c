#include "client/src/timer_thread.h"

#include <gtest/gtest.h>

#include <atomic>

#include "absl/synchronization/notification.h"

namespace keel::client {
namespace {

// Goes on while this process does not, as on a machine that is suspended.
class LeapingClock final : public Clock {
 public:
  absl::Time Now() const override { return absl::UnixEpoch() + absl::Hours(hours_.load()); }
  void Leap() { hours_ += 2; }

 private:
  std::atomic<int> hours_ = 0;
};

TEST(TimerThreadTest, WhatFellDueWhileTheMachineWasSuspendedRunsSoonAfter) {
  LeapingClock clock;
  absl::Notification fired;
  TimerThread timers(clock);
  timers.Schedule(absl::Hours(1), [&](TimerThread::Outcome outcome) {
    if (outcome == TimerThread::Outcome::kFired) fired.Notify();
  });
  clock.Leap();
  EXPECT_TRUE(fired.WaitForNotificationWithTimeout(absl::Seconds(30)));
}

}  // namespace
}  // namespace keel::client
