#pragma once

#include <memory>
#include "absl/time/time.h"
#include "base/scheduler.h"

namespace keel {

// Starts tasks in arrival order, and holds threads only while it has tasks. The owner must bound the number of tasks;
// usually each belongs to an open RPC. Thread-safe.
class RunQueue {
 public:
  // `name` must be a string literal. At most `width` tasks run at once.
  explicit RunQueue(const char* name, Scheduler* scheduler = &Scheduler::Real(), int width = 1);
  // Makes a serial queue that runs its tasks on `parent`. The tasks are dropped once `parent` has stopped.
  explicit RunQueue(RunQueue* parent);
  ~RunQueue() { Stop(); }  // NOLINT(bugprone-exception-escape): only a failed allocation throws.
  RunQueue(const RunQueue&) = delete;
  RunQueue& operator=(const RunQueue&) = delete;

  // Queues the task. After Stop(), drops it and returns false. The caller may hold locks.
  bool Run(Closure task);
  // Calls Run() after `delay`. The queue may safely be destroyed before then.
  void RunAfter(absl::Duration delay, Closure task);
  // Refuses further tasks and waits for the queued ones. Does not wait if called from a task of this queue. Idempotent.
  void Stop();

 private:
  struct State;
  const std::shared_ptr<State> state_;
};

}  // namespace keel
