#include "server/net/io_loop.h"

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <future>
#include <string>
#include <thread>

#include "absl/cleanup/cleanup.h"
#include "absl/synchronization/notification.h"

namespace keel::server {
namespace {

class IoLoopTest : public ::testing::Test {
 protected:
  static constexpr std::chrono::hours kNoTakeover{1};
  static constexpr std::chrono::milliseconds kQuickTakeover{1};

  void TearDown() override { loop_.Join(); }

  template <typename Handler>
  auto InHandler(Handler handler) {
    const auto task = std::make_shared<std::packaged_task<decltype(handler())()>>(handler);
    auto result = task->get_future();
    loop_.Post([task] { (*task)(); });
    return result.get();
  }
  bool RunBlocking(const std::function<void()>& work) {
    return InHandler([&] { return loop_.RunBlocking(work); });
  }
  std::thread::id ActiveThread() {
    return InHandler([this] {
      EXPECT_TRUE(loop_.is_this_thread());
      return std::this_thread::get_id();
    });
  }

  IoLoop loop_;
};

TEST_F(IoLoopTest, WithoutAStandbyThreadBlockingWorkIsRefused) {
  loop_.Start("test");
  EXPECT_FALSE(RunBlocking([] { ADD_FAILURE(); }));
}

TEST_F(IoLoopTest, ShortWorkRunsBetweenTwoHandlersOnTheirThread) {
  loop_.Start("test", kNoTakeover);
  const std::thread::id thread = ActiveThread();
  std::string order;
  InHandler([&] {
    loop_.Post([&] { order += "next"; });
    EXPECT_TRUE(loop_.RunBlocking([&] {
      EXPECT_EQ(std::this_thread::get_id(), thread);
      EXPECT_FALSE(loop_.is_this_thread());
      order += "work, ";
    }));
    EXPECT_FALSE(loop_.RunBlocking([] { ADD_FAILURE(); }));
    order += "handler, ";
  });
  EXPECT_EQ(ActiveThread(), thread);
  loop_.Join();
  EXPECT_EQ(order, "handler, work, next");
}

TEST_F(IoLoopTest, TheThreadsSwapRolesAtEveryStall) {
  loop_.Start("test", kQuickTakeover);
  for (int stall = 0; stall < 10; ++stall) {
    const std::thread::id stalled = ActiveThread();
    const auto released = std::make_shared<absl::Notification>();
    // Refused until the other thread is back from the previous stall.
    while (!RunBlocking([released] { released->WaitForNotification(); })) std::this_thread::yield();
    EXPECT_NE(ActiveThread(), stalled);
    EXPECT_FALSE(RunBlocking([] { ADD_FAILURE(); }));
    released->Notify();
  }
}

TEST_F(IoLoopTest, WorkThatEndsDuringATakeoverLeavesOneActiveThread) {
  constexpr int kRounds = 20000;
  loop_.Start("test", std::chrono::microseconds(20));
  int handled = 0;
  for (int round = 0; round < kRounds; ++round) {
    loop_.Post([&, round] {
      loop_.RunBlocking([] { std::this_thread::yield(); });
      EXPECT_EQ(handled++, round);
    });
  }
  loop_.Join();
  EXPECT_EQ(handled, kRounds);
}

TEST_F(IoLoopTest, JoinWaitsForWorkThatOutlastsTheLoop) {
  loop_.Start("test", kQuickTakeover);
  absl::Notification other_thread_ended;
  bool is_done = false;
  ASSERT_TRUE(RunBlocking([&] {
    other_thread_ended.WaitForNotification();
    is_done = true;
  }));
  InHandler([&] { thread_local const absl::Cleanup at_exit = [&] { other_thread_ended.Notify(); }; });
  loop_.Join();
  EXPECT_TRUE(is_done);
}

}  // namespace
}  // namespace keel::server
