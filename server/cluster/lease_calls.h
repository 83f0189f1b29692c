#pragma once

// The client and server interfaces of the lease calls between members.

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
  int64_t ttl = -1;         // The remaining seconds, rounded down, or -1 if the lease does not exist.
  int64_t granted_ttl = 0;  // Seconds.
};

// A peer gets this instead of a TTL if the lease has expired but its revocation is not applied yet. The peer asks
// again.
inline constexpr int64_t kLeaseIsEnding = -1;

// Sends lease calls from a member to the leader, and from the leader to the voters. Implemented in server/cluster/peer.
class LeaseForwarder {
 public:
  virtual ~LeaseForwarder() = default;
  // The callback runs once, on any thread. It gets the TTLs in the order of the ids, with zero for a lease that is
  // gone.
  virtual void Renew(raft::MemberId leader, std::vector<storage::LeaseId> ids, absl::Time deadline,
                     absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done) = 0;
  virtual void TimeToLive(raft::MemberId leader, storage::LeaseId id, absl::Time deadline,
                          absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) = 0;

  // The following methods call the Renewals service of member `to`. They fail with kUnimplemented if it keeps no record
  // of renewals.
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
  using ClientsFound = absl::AnyInvocable<void(absl::StatusOr<peer::LeaseClientsResponse>)>;
  virtual void AskForClients(raft::MemberId /*to*/, const peer::LeaseClientsRequest& /*request*/,
                             absl::Time /*deadline*/, ClientsFound done) {
    done(absl::UnimplementedError("clients are not recorded"));
  }
};

// Handles the RPCs of the Renewals service (proto/renewals.proto).
class RenewalRecorder {
 public:
  virtual ~RenewalRecorder() = default;
  virtual absl::Status Record(const peer::RecordRenewalsRequest& request) = 0;
  virtual absl::StatusOr<peer::RecallRenewalsResponse> Recall(const peer::RecallRenewalsRequest& request) const = 0;
  virtual peer::LeaseClientsResponse Clients(const peer::LeaseClientsRequest& /*request*/) const { return {}; }
};

// Answers what another member's LeaseForwarder asks. The lease keeper implements it.
class LeaseTarget {
 public:
  virtual ~LeaseTarget() = default;
  // Both methods fail with errors::kLeaseLeaderElsewhere on a non-leader. For an expired lease they report
  // kLeaseIsEnding without waiting for its revocation, which would delay the other leases in the batch.
  virtual void RenewAsLeader(std::vector<storage::LeaseId> ids, absl::Time deadline,
                             absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done) = 0;
  virtual void TimeToLiveAsLeader(storage::LeaseId id, absl::Time deadline,
                                  absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) = 0;
  // Returns null if this member records no renewals.
  virtual RenewalRecorder* renewal_memory() { return nullptr; }
};

}  // namespace keel::server
