#include "raft/work_queue.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

namespace keel::raft {
namespace {

TEST(WorkQueueTest, WhoeverBringsWorkDoesItWhileTheThreadSleeps) {
  WorkQueue<int> queue;
  std::vector<int> got;
  queue.Push(1, DoneBy::kWhoBringsIt);
  EXPECT_FALSE(queue.TryPopAll(&got)) << "the consumer is not asleep, it has not come yet";
  std::atomic<int> seen = 0;
  std::thread consumer([&] {
    std::vector<int> items;
    while (queue.PopAll(&items)) {
      seen += static_cast<int>(items.size());
      seen.notify_all();
      items.clear();
    }
  });
  seen.wait(0);
  // It goes to sleep soon; then nobody wakes it for this one.
  do {
    queue.Push(2, DoneBy::kWhoBringsIt);
  } while (!queue.TryPopAll(&got));
  EXPECT_EQ(got.back(), 2);
  // What comes meanwhile, for whomever, waits until the helper is done: one at a time.
  const int before = seen;
  queue.Push(3);
  queue.Push(4, DoneBy::kWhoBringsIt);
  std::vector<int> more;
  EXPECT_FALSE(queue.TryPopAll(&more));
  EXPECT_EQ(seen, before);
  queue.Done();
  while (seen < before + 2) seen.wait(before);
  queue.Close();
  consumer.join();
}

TEST(WorkQueueTest, CloseWaitsForAHelperAndDropsTheRest) {
  WorkQueue<int> queue;
  std::thread consumer([&] {
    std::vector<int> items;
    while (queue.PopAll(&items)) items.clear();
  });
  std::vector<int> got;
  do {
    queue.Push(1, DoneBy::kWhoBringsIt);
  } while (!queue.TryPopAll(&got));
  std::atomic<bool> done = false;
  std::thread closer([&] {
    queue.Close();
    EXPECT_TRUE(done);
  });
  consumer.join();  // Closing ends it, whoever helps.
  EXPECT_FALSE(queue.Push(2));
  done = true;
  queue.Done();
  closer.join();
  got.clear();
  EXPECT_FALSE(queue.TryPopAll(&got));
}

}  // namespace
}  // namespace keel::raft
