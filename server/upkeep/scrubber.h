#pragma once

// Reads all of a member's data at a limited rate, so that damage is found while the other members' copies are sound.
// The log and the state keep the damage that a scrub meets, and the Repairer acts on it.

#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "server/member/bootstrap.h"
#include "server/store/member.h"
#include "server/store/metrics.h"

namespace keel::server {

// Thread-safe.
class Scrubber {
 public:
  struct Options {
    absl::Duration interval;        // From the end of one pass to the start of the next. Zero: only on request.
    uint64_t bytes_per_second = 0;  // Zero: no limit.
  };

  // Adds the metrics and starts the thread. `data` outlives the scrubber.
  Scrubber(const Options& options, const Bootstrapped* data, Metrics* metrics);
  ~Scrubber() { Stop(); }
  Scrubber(const Scrubber&) = delete;
  Scrubber& operator=(const Scrubber&) = delete;

  // `done` gets the result of a pass that begins after this call. Requests that wait together share one pass.
  void Request(ScrubDone done);
  // Ends the pass under way and all requests. Idempotent; by one thread at a time.
  void Stop();

 private:
  void Run();
  absl::StatusOr<ScrubResult> Pass();
  absl::Status Pace(size_t bytes);
  bool IsWanted() const ABSL_SHARED_LOCKS_REQUIRED(mu_) { return stopping_ || !requests_.empty(); }

  const Options options_;
  const Bootstrapped& data_;
  std::atomic<uint64_t> bytes_ = 0;
  std::atomic<int64_t> sound_at_ = 0;  // The end of the last pass that found no damage, in Unix seconds.

  absl::Mutex mu_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<ScrubDone> requests_ ABSL_GUARDED_BY(mu_);
  std::thread thread_;
};

}  // namespace keel::server
