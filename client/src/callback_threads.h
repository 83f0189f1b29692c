#pragma once

// Where code of the application runs that may take its time: callbacks of watches and sessions.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <thread>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/src/timer_thread.h"

namespace keel::client {

// Thread-safe. Quick callbacks share one thread. Others are added when something has waited for 10 ms, as many again as
// there are: so nobody waits long for somebody else's callback, however many block. A thread that finds nothing to do
// ends if another one is idle already. A watch or session posts again only when its last post has run, which keeps its
// callbacks in order, and bounds queue and threads by the number of those that have one.
class CallbackThreads {
 public:
  // `timers` must outlive it, and must have been stopped when it is destroyed.
  explicit CallbackThreads(TimerThread& timers, size_t threads_max = SIZE_MAX)
      : timers_(timers), threads_max_(threads_max) {}
  ~CallbackThreads() { Stop(); }

  // False (and dropped) after Stop().
  bool Post(std::function<void()> fn);
  // For a completion that must not be dropped: after Stop(), it runs on this thread.
  void PostOrRun(const std::function<void()>& fn) {
    if (!Post(fn)) fn();
  }
  // Runs what was posted before, then ends the threads. Idempotent.
  void Stop();

 private:
  void CheckLater();
  void Check();
  // At most as many as there are, or one. Fewer, or none, if the system has no more.
  void AddThreads(size_t wanted) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Run();
  // Blocks for something to run; null: the thread is to end.
  std::function<void()> Next();
  bool HasNoWork() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return queue_.empty(); }
  bool HasWorkOrStops() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return stopping_ || !queue_.empty(); }

  TimerThread& timers_;
  const size_t threads_max_;
  absl::Mutex mu_;
  std::deque<std::function<void()>> queue_ ABSL_GUARDED_BY(mu_);
  size_t overdue_ ABSL_GUARDED_BY(mu_) = 0;     // So many of the queue, from its front, the next check must not find.
  bool checking_ ABSL_GUARDED_BY(mu_) = false;  // A check is scheduled.
  std::vector<std::thread> threads_ ABSL_GUARDED_BY(mu_);
  std::thread ended_ ABSL_GUARDED_BY(mu_);  // The last that ended by itself; joined by the next, or by Stop().
  size_t idle_ ABSL_GUARDED_BY(mu_) = 0;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace keel::client
