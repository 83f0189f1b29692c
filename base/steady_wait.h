#pragma once

// Waits for a condition variable on the monotonic clock. A libstdc++ that was built for an old glibc, as conda-forge's
// is, times wait_for() by the wall clock, so setting that clock back would stop all timers.

#include <pthread.h>
#include <chrono>
#include <condition_variable>
#include <mutex>

namespace keel {

// Returns false once `deadline` has passed. It may return true without a notification.
inline bool SteadyWaitUntil(std::condition_variable& changed, std::unique_lock<std::mutex>& lock,
                            std::chrono::steady_clock::time_point deadline) {
#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 30
  const auto seconds = std::chrono::floor<std::chrono::seconds>(deadline);
  const timespec end{seconds.time_since_epoch().count(), std::chrono::nanoseconds(deadline - seconds).count()};
  pthread_cond_clockwait(changed.native_handle(), lock.mutex()->native_handle(), CLOCK_MONOTONIC, &end);
#else
  changed.wait_until(lock, deadline);
#endif
  return std::chrono::steady_clock::now() < deadline;
}

inline void SteadyWaitFor(std::condition_variable& changed, std::unique_lock<std::mutex>& lock,
                          std::chrono::nanoseconds timeout) {
  SteadyWaitUntil(changed, lock, std::chrono::steady_clock::now() + timeout);
}

// Returns the final value of `holds`.
template <typename Predicate>
bool SteadyWaitFor(std::condition_variable& changed, std::unique_lock<std::mutex>& lock,
                   std::chrono::nanoseconds timeout, const Predicate& holds) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (!holds()) {
    if (!SteadyWaitUntil(changed, lock, deadline)) return holds();
  }
  return true;
}

}  // namespace keel
