#include "base/timed_wait.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <optional>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "tests/support/seed.h"

namespace keel {
namespace {

constexpr absl::Duration kShort = absl::Milliseconds(20);
constexpr absl::Duration kGenerous = absl::Seconds(60);

absl::Time Now() { return Clock::Real().Now(); }

TEST(TimedWaitTest, EndsWithoutTheConditionWhenItsTimeHasPassed) {
  absl::Mutex mu;
  const bool never = false;
  absl::MutexLock lock(&mu);
  const absl::Time begin = Now();
  EXPECT_FALSE(AwaitFor(&mu, absl::Condition(&never), kShort));
  EXPECT_GE(Now() - begin, kShort);
  EXPECT_LT(Now() - begin, kGenerous);
  mu.AssertHeld();
}

TEST(TimedWaitTest, EndsWhenSomebodyReleasesTheMutexAndTheConditionHolds) {
  for (const absl::Duration timeout : {kGenerous, absl::Hours(1 << 30), absl::InfiniteDuration()}) {
    absl::Mutex mu;
    bool done = false;
    std::thread other([&] {
      absl::MutexLock lock(&mu);
      done = true;  // The waiter must wake without an explicit signal.
    });
    const absl::Time begin = Now();
    {
      absl::MutexLock lock(&mu);
      EXPECT_TRUE(AwaitFor(&mu, absl::Condition(&done), timeout));
    }
    EXPECT_LT(Now() - begin, kGenerous);
    other.join();
  }
}

TEST(TimedWaitTest, WithoutTimeSaysWhatTheConditionIs) {
  absl::Mutex mu;
  bool done = false;
  absl::MutexLock lock(&mu);
  EXPECT_FALSE(AwaitFor(&mu, absl::Condition(&done), absl::ZeroDuration()));
  EXPECT_FALSE(AwaitFor(&mu, absl::Condition(&done), -absl::InfiniteDuration()));
  done = true;
  EXPECT_TRUE(AwaitFor(&mu, absl::Condition(&done), absl::ZeroDuration()));
}

// One thread's wait on `held` times out while the main thread holds `held` and waits on `mu`.
// If the timer thread blocked on `held`, it could never end the wait on `mu`.
TEST(TimedWaitTest, AHeldMutexKeepsNoOtherWaitFromEnding) {
  absl::Mutex held;
  absl::Mutex mu;
  const bool never = false;
  std::optional<std::thread> waits_for_held;
  {
    absl::MutexLock hold(&held);
    bool is_waiting = false;
    waits_for_held.emplace([&] {
      absl::MutexLock lock(&held);
      is_waiting = true;
      EXPECT_FALSE(AwaitFor(&held, absl::Condition(&never), absl::Milliseconds(1)));
    });
    held.Await(absl::Condition(&is_waiting));
    absl::MutexLock lock(&mu);
    EXPECT_FALSE(AwaitFor(&mu, absl::Condition(&never), kShort));
  }
  waits_for_held->join();  // That thread's wait ends once the mutex is free.
}

TEST(TimedWaitTest, ManyWaitsEndEachInItsOwnTimeAndWithItsOwnCondition) {
  constexpr int kThreads = 8;
  constexpr int kRounds = 300;
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(seed);
  absl::Mutex mu;
  int turn = 0;  // Each thread waits until this counter reaches a number, or until its timeout.
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&, i] {
      Random random(seed + static_cast<uint64_t>(i));
      for (int round = 0; round < kRounds; ++round) {
        const absl::Duration timeout = absl::Microseconds(random.Below(2000));
        const absl::Time begin = Now();
        absl::MutexLock lock(&mu);
        const int awaited = turn + 1 + static_cast<int>(random.Below(kThreads));
        auto reached = [&turn, awaited] { return turn >= awaited; };
        const bool is_reached = AwaitFor(&mu, absl::Condition(&reached), timeout);
        EXPECT_EQ(is_reached, turn >= awaited);
        EXPECT_GE(Now() - begin, is_reached ? absl::ZeroDuration() : timeout);
        ++turn;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(turn, kThreads * kRounds);
}

TEST(TimedWaitTest, EndsInAForkedProcessToo) {
  absl::Mutex mu;
  const bool never = false;
  {
    absl::MutexLock lock(&mu);
    AwaitFor(&mu, absl::Condition(&never), absl::Milliseconds(1));  // This starts the timer thread.
  }
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    alarm(static_cast<unsigned>(absl::ToInt64Seconds(kGenerous)));  // Ends the child if the wait does not.
    absl::MutexLock lock(&mu);
    _exit(AwaitFor(&mu, absl::Condition(&never), kShort) ? 1 : 0);
  }
  int status = -1;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

TEST(NotificationTest, EndsWaitsOnceItIsThere) {
  Notification notification;
  EXPECT_FALSE(notification.WaitFor(absl::Milliseconds(1)));
  std::thread other([&] { notification.Notify(); });
  EXPECT_TRUE(notification.WaitFor(kGenerous));
  notification.Wait();
  other.join();
}

}  // namespace
}  // namespace keel
