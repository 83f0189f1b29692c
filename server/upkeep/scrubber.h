#pragma once

// Reads all of a member's data at a limited rate, so that damage is found while the other members' copies are sound.
// The log and the state remember any damage that a scrub finds, and the Repairer acts on it.

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/job.h"
#include "server/store/member.h"
#include "server/store/metrics.h"
#include "storage/data_dir.h"
#include "storage/log/raft_log.h"

namespace keel::server {

// Thread-safe.
class Scrubber {
 public:
  struct Options {
    absl::Duration interval;        // The pause between passes. If zero, passes run only on request.
    uint64_t bytes_per_second = 0;  // Zero: no limit.
  };

  struct Data {
    storage::DataDir* data_dir;
    storage::StateStore* store;
    storage::RaftLog* log;
  };

  // Adds the metrics and starts the job. The data outlives the scrubber.
  Scrubber(const Options& options, Data data, Metrics* metrics);
  ~Scrubber() { Stop(); }
  Scrubber(const Scrubber&) = delete;
  Scrubber& operator=(const Scrubber&) = delete;

  // `done` gets the result of a pass that begins after this call. Requests that wait together share one pass.
  void Request(ScrubDone done);
  // Ends the running pass and all requests. Idempotent. Only one thread may call it at a time.
  void Stop();

 private:
  absl::Duration Step();
  absl::StatusOr<ScrubResult> Pass();
  absl::Status Pace(size_t bytes);
  uint64_t EstimatePass() const;
  uint64_t RemainingBytes();

  const Options options_;
  const Data data_;
  absl::Time next_pass_ = absl::InfiniteFuture();  // Only the job uses this.
  std::atomic<uint64_t> bytes_ = 0;
  std::atomic<uint64_t> pass_end_ = 0;  // The expected value of `bytes_` after the running pass; 0 if none runs.
  std::atomic<int64_t> sound_at_ = 0;   // The end of the last pass that found no damage, in Unix seconds.

  absl::Mutex mu_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<ScrubDone> requests_ ABSL_GUARDED_BY(mu_);
  Job job_{"scrub", [this] { return Step(); }};
};

}  // namespace keel::server
