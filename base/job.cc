#include "base/job.h"

#include <condition_variable>
#include <mutex>
#include <utility>
#include "absl/cleanup/cleanup.h"
#include "base/steady_wait.h"

namespace keel {

struct Job::State : std::enable_shared_from_this<State> {
  // REQUIRES: `mu` is held.
  void Wake() {
    if (!is_started || is_stopped) return;
    is_woken = true;
    if (std::exchange(is_scheduled, true)) return;
    scheduler->Repeat(name, [self = shared_from_this()] { return self->TakeStep(); });
  }

  // REQUIRES: `mu` is held.
  void WakeAfter(absl::Duration pause) {
    if (pause <= absl::ZeroDuration()) return Wake();
    if (pause == kUntilWoken || is_stopped) return;
    timer = scheduler->After(pause, [self = shared_from_this()] {
      const std::lock_guard<std::mutex> lock(self->mu);
      self->Wake();
    });
  }

  // Runs one step, and returns true if the next step is already due.
  bool TakeStep() {
    std::unique_lock<std::mutex> lock(mu);
    if (is_stopped) return false;
    scheduler->Cancel(std::exchange(timer, {}));
    is_woken = false;
    is_running = true;
    lock.unlock();
    // Marks the step as ended even if it throws. In simulation, a failed invariant check throws.
    absl::Cleanup ended = [&] {
      lock.lock();
      is_running = false;
      changed.notify_all();
    };
    const absl::Duration pause = step();
    std::move(ended).Invoke();
    is_scheduled = is_woken || pause <= absl::ZeroDuration();
    if (!is_scheduled) WakeAfter(pause);
    return is_scheduled;
  }

  const char* name = nullptr;
  Step step;
  Scheduler* scheduler = nullptr;

  std::mutex mu;  // Guards all below.
  std::condition_variable changed;
  Scheduler::Timer timer;
  bool is_started = false;
  bool is_scheduled = false;  // A step is running or waits for a thread.
  bool is_running = false;
  bool is_woken = false;  // Wake() has been called since the last step began.
  bool is_stopped = false;
};

Job::Job(const char* name, Step step, Scheduler* scheduler) : state_(std::make_shared<State>()) {
  state_->name = name;
  state_->step = std::move(step);
  state_->scheduler = scheduler;
}

Job::~Job() {
  if (!state_->is_stopped) Stop();
}

void Job::Start(absl::Duration pause) {
  const std::lock_guard<std::mutex> lock(state_->mu);
  if (!std::exchange(state_->is_started, true)) state_->WakeAfter(pause);
}

void Job::Wake() {
  const std::lock_guard<std::mutex> lock(state_->mu);
  state_->Wake();
}

bool Job::Sleep(absl::Duration time) {
  std::unique_lock<std::mutex> lock(state_->mu);
  return !SteadyWaitFor(state_->changed, lock, ToWaitTime(time), [this] { return state_->is_stopped; });
}

bool Job::Stop(absl::Duration patience) {
  std::unique_lock<std::mutex> lock(state_->mu);
  state_->is_stopped = true;
  state_->scheduler->Cancel(std::exchange(state_->timer, {}));
  state_->changed.notify_all();
  return SteadyWaitFor(state_->changed, lock, ToWaitTime(patience), [this] { return !state_->is_running; });
}

}  // namespace keel
