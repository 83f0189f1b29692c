#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "raft/message.h"

namespace keel::server {

// Counts the heartbeats that a leader sends too long after the one before: its machine has too much to do, and soon its
// followers will take it for dead.
//
// Thread-safe.
class HeartbeatPace {
 public:
  // Longer than `late_after` is late; zero: nothing is.
  explicit HeartbeatPace(absl::Duration late_after) : late_after_(late_after) {}

  void Sent(const std::vector<raft::Message>& messages);
  // The same as of `now`.
  void Sent(const std::vector<raft::Message>& messages, absl::Time now);

  uint64_t late() const { return late_.load(std::memory_order_relaxed); }

 private:
  const absl::Duration late_after_;
  absl::Mutex mu_;
  raft::Term term_ ABSL_GUARDED_BY(mu_);                            // Of `last_`: a new one begins anew.
  std::map<raft::MemberId, absl::Time> last_ ABSL_GUARDED_BY(mu_);  // Sent to each follower.
  std::atomic<uint64_t> late_{0};
};

}  // namespace keel::server
