#pragma once

#include <memory>
#include "absl/time/time.h"
#include "base/scheduler.h"

namespace keel {

// Starts tasks in the order of their arrival. A queue holds threads only while it has tasks. Its owner bounds their
// number, usually because each belongs to an open call. Thread-safe.
class RunQueue {
 public:
  // `name` is a literal. At most `width` tasks run at once.
  explicit RunQueue(const char* name, Scheduler* scheduler = &Scheduler::Real(), int width = 1);
  // Makes a serial queue whose tasks count towards the width of `parent`, and are dropped when that has stopped.
  explicit RunQueue(RunQueue* parent);
  ~RunQueue() { Stop(); }  // NOLINT(bugprone-exception-escape): only a failed allocation throws.
  RunQueue(const RunQueue&) = delete;
  RunQueue& operator=(const RunQueue&) = delete;

  // Returns false, and drops the task, after Stop(). The caller may hold locks.
  bool Run(Closure task);
  // Calls Run() after `delay`. The queue need not live that long.
  void RunAfter(absl::Duration delay, Closure task);
  // Refuses further tasks. Returns when the queued ones have run, or at once if one of them is the caller. Idempotent.
  void Stop();

 private:
  struct State;
  const std::shared_ptr<State> state_;
};

}  // namespace keel
