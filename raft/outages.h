#pragma once

#include <cstddef>
#include <vector>

#include "absl/time/time.h"

namespace keel::raft {

// The periods longer than an election timeout in which a member knew no leader or did not run, for example because its
// process was paused. Pure.
class Outages {
 public:
  static constexpr size_t kRememberedMax = 64;

  // The default has no outage, ever.
  Outages() = default;
  Outages(absl::Duration election_timeout, absl::Time start) : election_timeout_(election_timeout), led_at_(start) {}

  // Called at every tick at which the member knows a leader.
  void NoteLeader(absl::Time now);

  // Whether an outage has begun and not ended.
  bool IsOngoing(absl::Time now) const { return now - led_at_ > election_timeout_; }
  // How much of the time from `from` to `now` belongs to the latest kRememberedMax outages or to the ongoing one.
  absl::Duration Since(absl::Time from, absl::Time now) const;

 private:
  struct Period {
    absl::Time begin;
    absl::Time end;
  };

  absl::Duration election_timeout_ = absl::InfiniteDuration();
  absl::Time led_at_;
  std::vector<Period> ended_;  // The oldest comes first.
};

}  // namespace keel::raft
