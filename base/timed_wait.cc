#include "base/timed_wait.h"

#include <atomic>
#include <memory>
#include <mutex>

#include "base/scheduler.h"

namespace keel {
namespace {

// Until the next try to take a mutex that was held when a wait for it ended.
constexpr absl::Duration kHeldPause = absl::Milliseconds(1);

// One call of AwaitFor(), which shares it with its timer.
struct Wait {
  std::mutex mu;
  absl::Mutex* awaited = nullptr;  // Guarded by mu. Null once the call has returned.
  std::atomic<bool> expired = false;
};

// Whoever releases an absl::Mutex looks at the conditions of those who wait for it, so an expired wait ends when
// somebody takes its mutex and releases it. A timer must not block, so it only tries to take it.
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
    // A caller in a loop lets others in.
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
