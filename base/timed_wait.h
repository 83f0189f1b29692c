#pragma once

// Waits with timeouts on the monotonic clock.
//
// The timeouts of absl::Mutex, absl::CondVar and absl::Notification use the wall clock, so setting the clock back an
// hour makes a wait an hour longer. tests/unit/base/wall_clock_uses_test.cc forbids those timeouts in Keel's modules.

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"

namespace keel {

// Like mutex->AwaitWithTimeout(condition, timeout): releases `mutex` until `condition` is true or `timeout` has passed.
// Returns the final value of `condition`, with `mutex` held. As with Await(), every unlock of `mutex` evaluates the
// condition, so no notification is needed. Thread-safe.
//
// The timeout is a timer on Scheduler::Real().
bool AwaitFor(absl::Mutex* mutex, const absl::Condition& condition, absl::Duration timeout)
    ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);

// Like absl::Notification, for waits with a timeout. Thread-safe; may be destroyed as soon as a wait has returned.
class Notification {
 public:
  Notification() = default;
  ~Notification() { absl::MutexLock until_notify_has_returned(&mu_); }
  Notification(const Notification&) = delete;
  Notification& operator=(const Notification&) = delete;

  void Notify() {
    absl::MutexLock lock(&mu_);
    notified_ = true;
  }
  void Wait() const {
    absl::MutexLock lock(&mu_);
    mu_.Await(absl::Condition(&notified_));
  }
  // Returns false if Notify() was not called within `timeout`.
  bool WaitFor(absl::Duration timeout) const {
    absl::MutexLock lock(&mu_);
    return AwaitFor(&mu_, absl::Condition(&notified_), timeout);
  }

 private:
  mutable absl::Mutex mu_;
  bool notified_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace keel
