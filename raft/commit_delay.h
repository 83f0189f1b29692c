#pragma once

#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "raft/types.h"

namespace keel::raft {

// Group commit for a few writers that each send their next write upon the answer to the last (README.md, "Commit
// delay"). Such writers split into groups that take turns, and every group pays for a round of messages and syncs. So
// after a commit the leader waits until as many proposals have arrived as that commit answers.
//
// Other loads only lose by the wait. Therefore the delay runs in trials, and a trial ends when its rounds vary in size
// or the log grows no faster than before the trial.
//
// Pure. Thread-compatible.
class CommitDelay {
 public:
  // The longest wait for a round's commit, and then for its writers.
  static constexpr absl::Duration kWaitMax = absl::Milliseconds(5);
  // Between two measurements of the log's growth.
  static constexpr absl::Duration kInterval = absl::Milliseconds(100);

  // `last`: the end of the leader's log.
  CommitDelay(Index last, absl::Time now) : last_(last), measured_since_(now), review_at_(now + kInterval) {}

  struct Observation {
    Index last;  // A new value begins a round.
    Index commit;
    uint64_t waiting = 0;    // Proposals that are not in the log yet.
    bool may_start = false;  // A trial. The trial may well end the contention that has started it, and then goes on.
  };
  // To be called after every change, and at times without one.
  void Observe(const Observation& leader, absl::Time now);

  bool is_on() const { return trial_.has_value(); }
  // Proposals wait until then, unless Observe() ends the wait earlier.
  absl::Time closed_until() const { return trial_ ? trial_->closed_until : absl::InfinitePast(); }
  // How many more proposals end the wait; 0 if no proposal is awaited.
  uint64_t missing() const { return trial_ ? trial_->missing : 0; }

 private:
  struct Trial {
    double rate_before = 0;  // Entries per second.
    int irregularity = 0;    // Rises with rounds of an unexpected size, and falls with the others.
    // Size of the next round; unset until the last round's commit. The round before the trial awaits nobody, because
    // its writers may be among the waiting proposals already.
    std::optional<uint64_t> expected = 0;
    uint64_t missing = 0;
    absl::Time closed_until = absl::InfinitePast();
  };

  void BeginRound(Index last, absl::Time now);
  void Review(bool may_start, absl::Time now);
  void EndTrial(absl::Time now);
  void RestartMeasurement(absl::Time now);

  Index last_;
  uint64_t round_size_ = 0;
  absl::Time measured_since_;  // The start of the trial, or else of the interval.
  uint64_t entries_ = 0;       // Since then.
  uint64_t rounds_ = 0;        // Since then.
  absl::Time review_at_;
  absl::Duration backoff_ = kInterval;
  absl::Time next_trial_at_ = absl::InfinitePast();
  std::optional<Trial> trial_;
};

}  // namespace keel::raft
