// Tests base/thread_sanitizer.cc, which only the tsan preset compiles. A race report makes the process exit with 66.

#ifdef KEEL_THREAD_SANITIZER

#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <thread>

#include "absl/synchronization/mutex.h"

namespace keel {
namespace {

[[noreturn]] void WriteOnTwoThreadsAndExit(absl::Mutex* first, absl::Mutex* second) {
  static int shared = 0;
  std::atomic<bool> is_written = false;  // Relaxed, so that only the locks order the writes.
  std::thread other([&] {
    const absl::MutexLock lock(first);
    ++shared;
    is_written.store(true, std::memory_order_relaxed);
  });
  while (!is_written.load(std::memory_order_relaxed)) std::this_thread::yield();
  {
    const absl::MutexLock lock(second);
    ++shared;
  }
  other.join();
  std::exit(0);
}

TEST(ThreadSanitizerDeathTest, WritesUnderOneAbseilMutexAreNoRace) {
  absl::Mutex mu;
  EXPECT_EXIT(WriteOnTwoThreadsAndExit(&mu, &mu), testing::ExitedWithCode(0), "");
}

TEST(ThreadSanitizerDeathTest, WritesUnderTwoAbseilMutexesAreARace) {
  absl::Mutex first;
  absl::Mutex second;
  EXPECT_EXIT(WriteOnTwoThreadsAndExit(&first, &second), testing::ExitedWithCode(66), "data race");
}

}  // namespace
}  // namespace keel

#endif  // KEEL_THREAD_SANITIZER
