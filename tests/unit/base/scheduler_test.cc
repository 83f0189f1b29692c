#include <gtest/gtest.h>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <string>
#include "base/job.h"
#include "base/processors.h"
#include "base/run_queue.h"
#include "base/timed_wait.h"
#include "tests/support/eventually.h"
#include "tests/support/temp_dir.h"

namespace keel {
namespace {

class SimulatedSchedulerTest : public ::testing::Test {
 protected:
  // Advances the clock, runs the due tasks, and returns the notes that tasks have made since the last call.
  std::string RunFor(absl::Duration time) {
    clock_.Advance(time);
    while (scheduler_.RunReady()) continue;
    return std::exchange(notes_, "");
  }
  Closure Note(char note) {
    return [this, note] { notes_ += note; };
  }

  ManualClock clock_;
  SimulatedScheduler scheduler_{&clock_};
  std::string notes_;
};

TEST_F(SimulatedSchedulerTest, TimersFireInTheOrderOfTheirTimesUnlessCancelled) {
  scheduler_.After(absl::Seconds(2), Note('b'));
  scheduler_.After(absl::Seconds(2), Note('c'));
  scheduler_.After(absl::Seconds(1), Note('a'));
  scheduler_.Cancel(scheduler_.After(absl::Seconds(1), Note('x')));
  EXPECT_EQ(RunFor(absl::Milliseconds(999)), "");
  EXPECT_EQ(RunFor(absl::Seconds(5)), "abc");
}

TEST_F(SimulatedSchedulerTest, AJobStepsAfterItsPauseOrOnceForAllWakeUps) {
  Job job(
      "test",
      [this] {
        notes_ += 's';
        return absl::Seconds(10);
      },
      &scheduler_);
  job.Wake();
  EXPECT_EQ(RunFor(absl::Hours(1)), "");
  job.Start();
  EXPECT_EQ(RunFor({}), "s");
  job.Wake();
  job.Wake();
  EXPECT_EQ(RunFor(absl::Seconds(5)), "s");
  EXPECT_EQ(RunFor(absl::Seconds(9)), "");
  EXPECT_EQ(RunFor(absl::Seconds(1)), "s");
  job.Wake();
  job.Stop();
  EXPECT_EQ(RunFor(absl::Hours(1)), "");
}

TEST_F(SimulatedSchedulerTest, AWakeUpDuringAStepIsNotLost) {
  Job job(
      "test",
      [&] {
        if (notes_.empty()) job.Wake();
        notes_ += 's';
        return Job::kUntilWoken;
      },
      &scheduler_);
  job.Start();
  EXPECT_EQ(RunFor({}), "ss");
}

TEST_F(SimulatedSchedulerTest, AQueueThatStopsRunsWhatIsQueuedAndNothingLater) {
  RunQueue queue("test", &scheduler_);
  RunQueue child(&queue);
  queue.RunAfter(absl::Seconds(1), Note('x'));
  EXPECT_TRUE(queue.Run(Note('a')));
  EXPECT_TRUE(child.Run(Note('b')));
  queue.Stop();
  EXPECT_EQ(notes_, "ab");
  EXPECT_FALSE(queue.Run(Note('y')));
  EXPECT_FALSE(child.Run(Note('z')));
  child.Stop();
  EXPECT_EQ(RunFor(absl::Hours(1)), "ab");
}

TEST_F(SimulatedSchedulerTest, ATaskMayDestroyItsQueue) {
  auto queue = std::make_unique<RunQueue>("test", &scheduler_);
  queue->Run([&] { queue.reset(); });
  RunFor({});
  EXPECT_EQ(queue, nullptr);
}

TEST(RealSchedulerTest, BlockedTasksHoldUpOnlyTheirQueueAndTheirThreadsEndAfterwards) {
  const auto threads = [] { return std::distance(std::filesystem::directory_iterator("/proc/self/task"), {}); };
  const auto before = threads();
  std::atomic<int> begun = 0;
  Notification released;
  RunQueue wide("wide", &Scheduler::Real(), 20);
  for (int i = 0; i < 30; ++i) {
    wide.Run([&] {
      ++begun;
      released.Wait();
    });
  }
  EXPECT_TRUE(Eventually([&] { return begun == 20; }));
  RunQueue other("other");
  other.Run([&] {
    std::string name;
    std::ifstream("/proc/thread-self/comm") >> name;
    EXPECT_EQ(name, "other");
    EXPECT_EQ(begun, 20);
    released.Notify();
  });
  wide.Stop();
  EXPECT_EQ(begun, 30);
  EXPECT_TRUE(Eventually([&] { return threads() <= before + 2; }));
}

TEST(RealSchedulerTest, ASerialQueueKeepsTheOrder) {
  int next = 0;
  RunQueue queue("test");
  for (int i = 0; i < 100'000; ++i) queue.Run([&next, i] { next += next == i ? 1 : 0; });
  queue.Stop();
  EXPECT_EQ(next, 100'000);
}

TEST(RealSchedulerTest, AStopEndsASleepAndMayGiveUpOnAStep) {
  Notification begun;
  Notification released;
  Job job("test", [&] {
    begun.Notify();
    EXPECT_FALSE(job.Sleep(absl::InfiniteDuration()));
    released.Wait();
    return absl::ZeroDuration();
  });
  job.Start(absl::Milliseconds(1));
  begun.Wait();
  EXPECT_FALSE(job.Stop(absl::Milliseconds(1)));
  released.Notify();
  EXPECT_TRUE(job.Stop());
}

TEST(ProcessorsTest, TheLowestQuotaOfTheGroupAndItsAncestorsCounts) {
  const TempDir root;
  const auto put = [&](const std::string& path, const char* text) {
    std::filesystem::create_directories(std::filesystem::path(root.path() + path).parent_path());
    std::ofstream(root.path() + path) << text;
    return ProcessorQuota(root.path());
  };
  EXPECT_EQ(put("/proc/self/cgroup", "0::/pod/member\n"), std::nullopt);
  EXPECT_EQ(put("/sys/fs/cgroup/pod/member/cpu.max", "max 100000\n"), std::nullopt);
  EXPECT_EQ(put("/sys/fs/cgroup/pod/cpu.max", "250000 100000\n"), 3);
  EXPECT_EQ(put("/sys/fs/cgroup/cpu.max", "800000 100000\n"), 3);

  put("/proc/self/cgroup", "5:cpuset:/a\n4:cpu,cpuacct:/docker/b\n");
  put("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(put("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n"), std::nullopt);
  EXPECT_EQ(put("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000\n"), 1);
}

}  // namespace
}  // namespace keel
