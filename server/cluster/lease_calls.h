#pragma once

// The two ends of the calls that members make to each other about leases.

#include <cstdint>
#include <vector>
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "proto/renewals.pb.h"
#include "raft/types.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct LeaseTimeToLive {
  int64_t ttl = -1;         // Seconds left, truncated; -1: no such lease.
  int64_t granted_ttl = 0;  // Seconds.
};

// To a peer, instead of a renewed lease's TTL: it has expired, and its end is on the way; to be asked again.
inline constexpr int64_t kLeaseIsEnding = -1;

// How a member reaches the leader, and the leader its voters; server/cluster/peer implements it.
class LeaseForwarder {
 public:
  virtual ~LeaseForwarder() = default;
  // TTLs in the order of the ids; 0: gone. Called back once, on any thread.
  virtual void Renew(raft::MemberId leader, std::vector<storage::LeaseId> ids, absl::Time deadline,
                     absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done) = 0;
  virtual void TimeToLive(raft::MemberId leader, storage::LeaseId id, absl::Time deadline,
                          absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) = 0;

  // The service Renewals of member `to`. kUnimplemented: the member keeps no record of renewals.
  using Recorded = absl::AnyInvocable<void(absl::Status)>;
  using Recalled = absl::AnyInvocable<void(absl::StatusOr<peer::RecallRenewalsResponse>)>;
  virtual void RecordRenewals(raft::MemberId /*to*/, const peer::RecordRenewalsRequest& /*request*/,
                              absl::Time /*deadline*/, Recorded done) {
    done(absl::UnimplementedError("renewals are not recorded"));
  }
  virtual void RecallRenewals(raft::MemberId /*to*/, const peer::RecallRenewalsRequest& /*request*/,
                              absl::Time /*deadline*/, Recalled done) {
    done(absl::UnimplementedError("renewals are not recorded"));
  }
};

// Serves the service Renewals.
class RenewalRecorder {
 public:
  virtual ~RenewalRecorder() = default;
  virtual absl::Status Record(const peer::RecordRenewalsRequest& request) = 0;
  virtual absl::StatusOr<peer::RecallRenewalsResponse> Recall(const peer::RecallRenewalsRequest& request) const = 0;
};

// Answers what another member's LeaseForwarder asks. The lease keeper implements it.
class LeaseTarget {
 public:
  virtual ~LeaseTarget() = default;
  // Both fail with errors::kLeaseLeaderElsewhere unless this member leads. A lease that has expired gets
  // kLeaseIsEnding at once, so that it does not hold up the others.
  virtual void RenewAsLeader(std::vector<storage::LeaseId> ids, absl::Time deadline,
                             absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done) = 0;
  virtual void TimeToLiveAsLeader(storage::LeaseId id, absl::Time deadline,
                                  absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) = 0;
  // Returns null if this member records no renewals.
  virtual RenewalRecorder* renewal_memory() { return nullptr; }
};

}  // namespace keel::server
