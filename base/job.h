#pragma once

#include <functional>
#include <memory>
#include "absl/time/time.h"
#include "base/scheduler.h"

namespace keel {

// Runs a function (the step) repeatedly, never concurrently. A job holds a thread only during a step. Thread-safe.
class Job {
 public:
  // A step may block. It returns the pause before the next step. Wake() cuts that pause short.
  using Step = std::function<absl::Duration()>;
  static constexpr absl::Duration kUntilWoken = absl::InfiniteDuration();

  // `name` must be a string literal.
  Job(const char* name, Step step, Scheduler* scheduler = &Scheduler::Real());
  ~Job();
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;

  void Start(absl::Duration pause = absl::ZeroDuration());
  // Schedules a step to begin soon. Does nothing before Start(). The caller may hold locks.
  void Wake();
  // Blocks the current step for `time` of real time, ignoring the scheduler's clock. Returns false as soon as Stop() is
  // called.
  bool Sleep(absl::Duration time);
  // Prevents further steps and waits for the running one. Returns false if that takes longer than `patience`. After
  // Stop(), the destructor never waits. Idempotent. Must not be called from a step.
  bool Stop(absl::Duration patience = absl::InfiniteDuration());

 private:
  struct State;
  const std::shared_ptr<State> state_;
};

}  // namespace keel
