#include "base/timed_wait.h"

#include <atomic>
#include <memory>
#include <mutex>

#include "base/scheduler.h"

namespace keel {
namespace {

// The pause before the timer tries again to lock a mutex that was held.
constexpr absl::Duration kHeldPause = absl::Milliseconds(1);

// The state that one call of AwaitFor() shares with its timer.
struct Wait {
  std::mutex mu;
  absl::Mutex* awaited = nullptr;  // Guarded by mu. Null once the call has returned.
  std::atomic<bool> expired = false;
};

// Marks the wait as expired, then locks and unlocks the mutex so that Abseil re-evaluates the waiter's condition. Uses
// TryLock(), because a timer must not block.
void Expire(const std::shared_ptr<Wait>& wait) {
  const std::lock_guard<std::mutex> lock(wait->mu);
  if (wait->awaited == nullptr) return;
  wait->expired.store(true, std::memory_order_relaxed);
  if (wait->awaited->TryLock()) return wait->awaited->Unlock();
  Scheduler::Real().After(kHeldPause, [wait] { Expire(wait); });
}

}  // namespace

bool AwaitFor(absl::Mutex* mutex, const absl::Condition& condition, absl::Duration timeout) {
  if (condition.Eval()) return true;
  if (timeout == absl::InfiniteDuration()) {
    mutex->Await(condition);
    return true;
  }
  if (timeout <= absl::ZeroDuration()) {
    // Releasing the mutex lets other threads run if the caller waits in a loop.
    mutex->Unlock();
    mutex->Lock();
    return condition.Eval();
  }
  const auto wait = std::make_shared<Wait>();
  wait->awaited = mutex;
  const Scheduler::Timer timer = Scheduler::Real().After(timeout, [wait] { Expire(wait); });
  const auto is_over = [&] { return wait->expired.load(std::memory_order_relaxed) || condition.Eval(); };
  mutex->Await(absl::Condition(&is_over));
  Scheduler::Real().Cancel(timer);
  const std::lock_guard<std::mutex> lock(wait->mu);
  wait->awaited = nullptr;
  return condition.Eval();
}

}  // namespace keel
