#pragma once

#include <cstdint>
#include <map>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "proto/renewals.pb.h"
#include "raft/core.h"
#include "storage/state/state_store.h"

namespace keel::server {

// What a new leader concludes from the members' RenewalMemory. Every time is an upper bound on the leader's clock;
// InfiniteFuture means that nothing is known. Pure.
class RenewalSurvey {
 public:
  // `leader`: the new leader's status. Every lease without a known grant was granted before `state_loaded`, when the
  // leader read its state from its disk or from a snapshot.
  RenewalSurvey(raft::CoreStatus leader, absl::Time state_loaded)
      : leader_(std::move(leader)), state_loaded_(state_loaded) {}

  // An empty `response` stands for a member that remembers nothing.
  void Add(raft::MemberId member, const peer::RecallRenewalsResponse& response, absl::Time now);

  const raft::CoreStatus& leader() const { return leader_; }
  bool HasAnswered(raft::MemberId member) const { return answers_.contains(member); }
  bool HasQuorum() const;
  // Renewals from before this time may be recorded nowhere.
  absl::Time horizon() const { return horizon_; }
  // No grant or renewal of `lease` that a former leader has acknowledged, or still can, was requested after this time.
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
  absl::flat_hash_map<uint64_t, absl::Time> granted_;  // By grant index.
};

}  // namespace keel::server
