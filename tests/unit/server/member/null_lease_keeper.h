#pragma once

// The base of fake lease keepers: knows no lease, does nothing and never answers.

#include <cstdint>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/store/lease/lease_keeper.h"

namespace keel::server {

class NullLeaseKeeper : public LeaseKeeper {
 public:
  template <typename T>
  using Answer = absl::AnyInvocable<void(absl::StatusOr<T>)>;

  void Attach(raft::Node*, Proposer*, LeaseForwarder*) override {}
  void Start() override {}
  void Stop() override {}
  int64_t minimum_ttl() const override { return 2; }
  void Renew(storage::LeaseId, absl::Time, Answer<int64_t>) override {}
  void RenewAsLeader(std::vector<storage::LeaseId>, absl::Time, Answer<std::vector<int64_t>>) override {}
  void TimeToLive(storage::LeaseId, absl::Time, Answer<LeaseTimeToLive>) override {}
  void TimeToLiveAsLeader(storage::LeaseId, absl::Time, Answer<LeaseTimeToLive>) override {}
  std::vector<storage::LeaseId> Leases() const override { return {}; }
  uint64_t renewals() const override { return 0; }
  void OnGranted(const storage::LeaseRecord&) override {}
  void OnRevoked(storage::LeaseId) override {}
  void OnStateReplaced() override {}
  void OnLeadership(raft::Role, raft::Term, raft::MemberId) override {}
};

}  // namespace keel::server
