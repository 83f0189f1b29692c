#include "server/transport/net/detached_tasks.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>

#include "absl/synchronization/notification.h"
#include "absl/time/time.h"

namespace keel::server {
namespace {

TEST(DetachedTasksTest, AStopNeitherWaitsForATaskNorLetsItReport) {
  absl::Notification end, ended;
  // The task owns `held`, so `ended` is notified when the task's thread ends.
  std::shared_ptr<void> held(nullptr, [&ended](void*) { ended.Notify(); });
  bool reported = false;
  auto tasks = std::make_unique<DetachedTasks>();
  ASSERT_TRUE(tasks->Run([&end, held = std::move(held)] { end.WaitForNotification(); }, [&] { reported = true; }));
  tasks->Stop();
  EXPECT_FALSE(tasks->Run([] {}, [] {}));
  tasks.reset();
  end.Notify();
  ASSERT_TRUE(ended.WaitForNotificationWithTimeout(absl::Seconds(20)));
  EXPECT_FALSE(reported);
}

}  // namespace
}  // namespace keel::server
