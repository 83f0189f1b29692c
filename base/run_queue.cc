#include "base/run_queue.h"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>
#include "absl/cleanup/cleanup.h"

namespace keel {

struct RunQueue::State : std::enable_shared_from_this<State> {
  bool Add(Closure task) {
    std::unique_lock<std::mutex> lock(mu);
    if (is_stopped) return false;
    tasks.push_back(std::move(task));
    const bool needs_runner = ClaimRunner();
    lock.unlock();
    if (!needs_runner || CallRunner()) return true;
    lock.lock();
    is_stopped = true;
    const std::deque<Closure> dropped = std::exchange(tasks, {});
    lock.unlock();
    return false;
  }

  // Returns whether the caller must schedule a runner, a closure that drains the queue. At most one runner waits to
  // start at any time. Once started, it schedules the next if several tasks are queued. REQUIRES: `mu` is held.
  bool ClaimRunner() { return !tasks.empty() && runners < width && !std::exchange(is_runner_called, true); }

  // Schedules a runner to execute the queued tasks. Returns false if the parent queue has stopped.
  bool CallRunner() {
    auto runner = [self = shared_from_this()] {
      std::unique_lock<std::mutex> lock(self->mu);
      self->is_runner_called = false;
      if (!self->is_stopped) self->Drain(&lock);
      return false;
    };
    if (parent != nullptr) return parent->Add(std::move(runner));
    scheduler->Repeat(name, std::move(runner));
    return true;
  }

  void Drain(std::unique_lock<std::mutex>* lock) {
    ++runners;
    // Unregisters this runner even if a task throws. In simulation, a failed invariant check throws.
    const absl::Cleanup ended = [this, lock, outer = std::exchange(current, this)] {
      if (!lock->owns_lock()) lock->lock();
      current = outer;
      if (--runners == 0) drained.notify_all();
    };
    while (!tasks.empty()) {
      Closure task = std::move(tasks.front());
      tasks.pop_front();
      const bool needs_runner = ClaimRunner();
      lock->unlock();
      if (needs_runner) CallRunner();
      std::exchange(task, nullptr)();
      lock->lock();
    }
  }

  static inline thread_local const State* current = nullptr;  // The queue whose task the calling thread runs.

  const char* name = nullptr;
  Scheduler* scheduler = nullptr;
  std::shared_ptr<State> parent;
  int width = 1;

  std::mutex mu;  // Guards all below.
  std::condition_variable drained;
  std::deque<Closure> tasks;
  int runners = 0;
  bool is_runner_called = false;
  bool is_stopped = false;
};

RunQueue::RunQueue(const char* name, Scheduler* scheduler, int width) : state_(std::make_shared<State>()) {
  state_->name = name;
  state_->scheduler = scheduler;
  state_->width = width;
}

RunQueue::RunQueue(RunQueue* parent) : RunQueue(parent->state_->name, parent->state_->scheduler) {
  state_->parent = parent->state_;
}

bool RunQueue::Run(Closure task) {
  const std::shared_ptr<State> state = state_;  // Keeps the state alive in case the task destroys the queue.
  return state->Add(std::move(task));
}

void RunQueue::RunAfter(absl::Duration delay, Closure task) {
  state_->scheduler->After(delay, [state = state_, task = std::move(task)]() mutable { state->Add(std::move(task)); });
}

void RunQueue::Stop() {
  std::unique_lock<std::mutex> lock(state_->mu);
  state_->is_stopped = true;
  if (State::current == state_.get()) return;
  state_->drained.wait(lock, [this] { return state_->runners == 0; });
  state_->Drain(&lock);  // Runs the remaining tasks here, because a simulated scheduler has no thread to run them.
}

}  // namespace keel
