#pragma once

// The timers, and the pool of threads for work that blocks. Most code uses them through a Job (job.h) or a RunQueue
// (run_queue.h).

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <utility>
#include <vector>
#include "absl/functional/any_invocable.h"
#include "absl/time/time.h"
#include "base/clock.h"

namespace keel {

using Closure = absl::AnyInvocable<void()>;

// Thread-safe. No method runs a task on the calling thread, so the caller may hold locks.
class Scheduler {
 public:
  using Timer = std::pair<absl::Time, uint64_t>;

  // Returns the scheduler of this process. Its pool starts a thread whenever all are busy, so a blocked task delays no
  // other. Idle threads exit. The pool has no size limit, but each Job and RunQueue limits its own use of threads.
  static Scheduler& Real();
  virtual ~Scheduler() = default;

  // Calls `step`, which may block, until it returns false. `name`, a string literal, becomes the thread's name.
  virtual void Repeat(const char* name, absl::AnyInvocable<bool()> step) = 0;
  void Run(const char* name, Closure task);

  // Runs `task` after `delay`. All timers share one thread, so the task must not block.
  Timer After(absl::Duration delay, Closure task);
  // Cancels the timer. A task that has already started keeps running, and is not waited for.
  void Cancel(Timer timer);

 protected:
  explicit Scheduler(const Clock* clock) : clock_(*clock) {}

  // Tells the subclass about a new timer. Called with `timers_mu_` held.
  virtual void OnTimerAdded(absl::Time /*due*/) {}
  // Runs the timers that are due, and returns the time of the next. It releases `lock` around each task.
  absl::Time FireTimers(std::unique_lock<std::mutex>* lock);

  const Clock& clock_;
  std::mutex timers_mu_;

 private:
  std::map<Timer, Closure> timers_;
  uint64_t last_timer_ = 0;
};

// A deterministic scheduler without threads. Its owner runs the tasks by calling RunReady().
class SimulatedScheduler final : public Scheduler {
 public:
  // `on_ready` is called when a task becomes ready. It must not call RunReady().
  explicit SimulatedScheduler(const Clock* clock, std::function<void()> on_ready = nullptr)
      : Scheduler(clock), on_ready_(std::move(on_ready)) {}

  void Repeat(const char* name, absl::AnyInvocable<bool()> step) override;
  // Fires the timers that are due, and takes one step of each task that is ready. Returns false if none was ready.
  bool RunReady();

 private:
  const std::function<void()> on_ready_;
  std::vector<absl::AnyInvocable<bool()>> ready_;  // Guarded by timers_mu_.
};

// Converts a timeout for std::condition_variable, whose arithmetic would overflow with an infinite one.
std::chrono::nanoseconds ToWaitTime(absl::Duration timeout);

}  // namespace keel
