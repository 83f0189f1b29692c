#pragma once

// Waits that end at a time, by the monotonic clock.
//
// Those of absl::Mutex, absl::CondVar and absl::Notification go by the wall clock: when that is set back by an hour, a
// wait of a second lasts an hour and a second. tests/unit/base/wall_clock_uses_test.cc keeps them out of the rooms.

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"

namespace keel {

// Like mutex->AwaitWithTimeout(condition, timeout): releases `mutex` until `condition` is true or `timeout` has passed,
// and returns with it held. True if `condition` is true then. As with Await(), whoever releases `mutex` looks at the
// condition, so nobody has to be notified. Thread-safe.
//
// A timer of the real scheduler ends an unsatisfied wait.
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
  // False if there was no Notify() in this time.
  bool WaitFor(absl::Duration timeout) const {
    absl::MutexLock lock(&mu_);
    return AwaitFor(&mu_, absl::Condition(&notified_), timeout);
  }

 private:
  mutable absl::Mutex mu_;
  bool notified_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace keel
