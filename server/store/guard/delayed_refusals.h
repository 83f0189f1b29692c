#pragma once

// Holds refusals back until they are due, so that clients which wait for each answer slow down.

#include <cstddef>
#include <map>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "base/job.h"
#include "server/store/caller.h"

namespace keel::server {

// Thread-safe.
class DelayedRefusals {
 public:
  struct Options {
    size_t calls_max = 20000;
    size_t request_bytes_max = 64u << 20;  // A call keeps its request in memory until it is answered.
  };

  // `clock` must outlive this object.
  DelayedRefusals(const Options& options, const Clock* clock) : options_(options), clock_(*clock) {
    job_.Start(Job::kUntilWoken);
  }
  ~DelayedRefusals() { Stop(); }

  // Calls done(refusal) at `due`. It does so at once if the limits in Options are reached, or after Stop().
  void Add(absl::Time due, size_t request_bytes, absl::Status refusal, Done done);
  // Sends all waiting refusals. Idempotent. Only one thread may call it.
  void Stop();

 private:
  struct Waiting {
    size_t request_bytes = 0;
    absl::Status refusal;
    Done done;
  };

  absl::Duration Step();

  const Options options_;
  const Clock& clock_;
  absl::Mutex mu_;
  std::multimap<absl::Time, Waiting> waiting_ ABSL_GUARDED_BY(mu_);
  size_t request_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  Job job_{"refusals", [this] { return Step(); }};
};

}  // namespace keel::server
