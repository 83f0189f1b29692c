#pragma once

#include <cstdint>
#include <map>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "proto/renewals.pb.h"
#include "raft/core.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Merges the lease renewal times that the voters report to a new leader. Times use the leader's clock and are never
// earlier than the real event. InfiniteFuture means unknown. The class does no I/O.
class RenewalSurvey {
 public:
  // `leader` is the new leader's status. `state_loaded` is when it loaded its state from disk or a snapshot, which is
  // the latest possible grant time of a lease whose grant nobody remembers.
  RenewalSurvey(raft::CoreStatus leader, absl::Time state_loaded)
      : leader_(std::move(leader)), state_loaded_(state_loaded) {}

  // An empty `response` stands for a member that remembers nothing.
  void Add(raft::MemberId member, const peer::RecallRenewalsResponse& response, absl::Time now);

  const raft::CoreStatus& leader() const { return leader_; }
  bool HasAnswered(raft::MemberId member) const { return answers_.contains(member); }
  bool HasQuorum() const;
  // Returns the time since which the record of renewals is complete.
  absl::Time horizon() const { return horizon_; }
  // Returns the latest time at which `lease` may have been granted or renewed. This includes requests that a former
  // leader has acknowledged or may yet acknowledge.
  absl::Time LastRequest(const storage::LeaseRecord& lease) const;

 private:
  struct Answer {
    absl::Time since;
    absl::flat_hash_map<storage::LeaseId, absl::Time> renewed;
  };

  raft::CoreStatus leader_;
  absl::Time state_loaded_;
  absl::Time last_answer_;
  absl::Time horizon_ = absl::InfiniteFuture();
  std::map<raft::MemberId, Answer> answers_;
  absl::flat_hash_map<uint64_t, absl::Time> granted_;  // Maps a lease grant's log index to its time.
};

}  // namespace keel::server
