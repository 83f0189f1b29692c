#pragma once

#include <functional>
#include <memory>
#include "absl/time/time.h"
#include "base/scheduler.h"

namespace keel {

// Runs a step again and again, never twice at once. A job holds a thread only during a step. Thread-safe.
class Job {
 public:
  // A step may block. It returns the longest pause until the next one, which may also come sooner.
  using Step = std::function<absl::Duration()>;
  static constexpr absl::Duration kUntilWoken = absl::InfiniteDuration();

  // `name` is a literal.
  Job(const char* name, Step step, Scheduler* scheduler = &Scheduler::Real());
  ~Job();
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;

  void Start(absl::Duration pause = absl::ZeroDuration());
  // Has a step begin soon after this call. It does nothing before Start(). The caller may hold locks.
  void Wake();
  // Pauses within a step, on the real scheduler. Returns false as soon as the job is being stopped.
  bool Sleep(absl::Duration time);
  // No further step begins. Waits for the current one, and returns false if that outlasts `patience`; the destructor
  // then does not wait for it either. Idempotent. A step must not call it.
  bool Stop(absl::Duration patience = absl::InfiniteDuration());

 private:
  struct State;
  const std::shared_ptr<State> state_;
};

}  // namespace keel
