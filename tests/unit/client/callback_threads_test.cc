#include "client/src/callback_threads.h"

#include <gtest/gtest.h>
#include <pthread.h>

#include <atomic>
#include <set>

#include "absl/synchronization/notification.h"
#include "base/clock.h"
#include "tests/unit/client/test_cluster.h"

namespace keel::client {
namespace {

constexpr absl::Duration kLong = absl::Seconds(30);

// Threads that have called Enter() and have not ended.
class LivingThread {
 public:
  static void Enter() { thread_local const LivingThread living; }
  static int count() { return count_; }

 private:
  LivingThread() { ++count_; }
  ~LivingThread() { --count_; }

  static inline std::atomic<int> count_ = 0;
};

TEST(CallbackThreadsTest, ABurstOfQuickOnesSharesOneThread) {
  const ManualClock stands_still;
  TimerThread timers(stands_still);
  CallbackThreads threads(timers);
  absl::Notification all_posted, done;
  std::set<std::thread::id> used;
  absl::Mutex mu;
  threads.Post([&] { all_posted.WaitForNotification(); });
  for (int i = 0; i < 100; ++i) {
    threads.Post([&] {
      absl::MutexLock lock(&mu);
      used.insert(std::this_thread::get_id());
    });
  }
  threads.Post([&] { done.Notify(); });
  all_posted.Notify();
  EXPECT_TRUE(done.WaitForNotificationWithTimeout(kLong));
  timers.Stop();
  threads.Stop();
  EXPECT_EQ(used.size(), 1u);
}

TEST(CallbackThreadsTest, HoweverManyBlockTheNextRunsAndTheThreadsEndAfterwards) {
  TimerThread timers;
  CallbackThreads threads(timers);
  absl::Notification end, told;
  for (int i = 0; i < 100; ++i) {
    threads.Post([&] {
      LivingThread::Enter();
      end.WaitForNotification();
    });
  }
  threads.Post([&] { told.Notify(); });
  EXPECT_TRUE(told.WaitForNotificationWithTimeout(kLong));
  EXPECT_TRUE(Eventually([] { return LivingThread::count() == 100; }));
  end.Notify();
  EXPECT_TRUE(Eventually([] { return LivingThread::count() <= 1; }));
  timers.Stop();
}

TEST(CallbackThreadsTest, WhatBlocksUntilALaterOneRunsEndsAlsoWhenTheTimersHaveStopped) {
  TimerThread timers;
  CallbackThreads threads(timers);
  timers.Stop();
  absl::Notification later;
  bool has_run = false;
  threads.Post([&] { has_run = later.WaitForNotificationWithTimeout(kLong); });
  threads.Post([&] { later.Notify(); });
  threads.Stop();
  EXPECT_TRUE(has_run);
}

TEST(CallbackThreadsTest, WhenNoThreadCanBeMadeItWaitsUntilOneCan) {
  TimerThread timers;
  CallbackThreads threads(timers);
  absl::Notification has_run;
  pthread_attr_t usual, too_large;
  ASSERT_EQ(pthread_getattr_default_np(&usual), 0);
  ASSERT_EQ(pthread_getattr_default_np(&too_large), 0);
  ASSERT_EQ(pthread_attr_setstacksize(&too_large, size_t{1} << 50), 0);
  ASSERT_EQ(pthread_setattr_default_np(&too_large), 0);
  EXPECT_NO_THROW(threads.Post([&] { has_run.Notify(); }));
  EXPECT_FALSE(has_run.HasBeenNotified());
  ASSERT_EQ(pthread_setattr_default_np(&usual), 0);
  EXPECT_TRUE(has_run.WaitForNotificationWithTimeout(kLong));
  timers.Stop();
}

}  // namespace
}  // namespace keel::client
