#pragma once

#include <chrono>
#include <cstdint>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"

namespace keel::server {

// Decides which of two threads runs an event loop. The active thread may leave the loop for a blocking call. If the
// call lasts too long, the standby thread takes over and the two have swapped roles. A series of short calls does not
// wake the standby thread.
//
// Thread-safe.
class Standby {
 public:
  // A takeover comes after `absence_max` at the latest, and usually not before half of that. Null: the process has no
  // descriptor left for the timer.
  static std::unique_ptr<Standby> Create(std::chrono::nanoseconds absence_max);
  ~Standby();

  // --- The active thread.
  // False while the other thread is still in the call that cost it the loop.
  bool IsAvailable() const;
  // REQUIRES: IsAvailable().
  void Leave();
  // False: the loop has been taken over, and the caller is now the standby thread.
  bool Return();
  // The loop has ended.
  void Close();

  // --- The standby thread.
  // True: the caller is now the active thread. False: closed.
  bool AwaitTakeover();

 private:
  enum class State : uint8_t { kAttended, kLeft, kTakenOver };

  Standby(int timer, std::chrono::nanoseconds absence_max) : timer_(timer), absence_max_(absence_max) {}
  void SetTimer(std::chrono::nanoseconds delay) const;

  const int timer_;  // A timerfd: unlike a timed wait, it can be postponed without waking the waiter.
  const std::chrono::nanoseconds absence_max_;
  mutable absl::Mutex mu_;
  State state_ ABSL_GUARDED_BY(mu_) = State::kAttended;
  std::chrono::steady_clock::time_point postpone_from_ ABSL_GUARDED_BY(mu_);
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace keel::server
