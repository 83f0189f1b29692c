#pragma once

#include <cstddef>
#include <vector>

#include "absl/time/time.h"

namespace keel::raft {

// Records outages: periods longer than an election timeout in which a member knew no leader or did not run, for example
// because its process was paused. Does no I/O.
class Outages {
 public:
  static constexpr size_t kRememberedMax = 64;

  // A default-constructed object never reports an outage.
  Outages() = default;
  Outages(absl::Duration election_timeout, absl::Time start) : election_timeout_(election_timeout), led_at_(start) {}

  // Called at every tick at which the member knows a leader.
  void NoteLeader(absl::Time now);

  // Whether an outage has begun and not ended.
  bool IsOngoing(absl::Time now) const { return now - led_at_ > election_timeout_; }
  // Returns the total outage time between `from` and `now`. Only the last kRememberedMax finished outages and the
  // ongoing one count.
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
