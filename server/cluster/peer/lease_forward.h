#pragma once

// The lease services between members. LeaseForward: a follower's clients renew and ask through the leader. Renewals:
// the leader records renewals on the voters, and its successor recalls them.

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/cluster/lease_calls.h"
#include "server/cluster/peer/delivery.h"
#include "server/cluster/peer/peer_calls.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// The answering half. Both outlive the methods.
void AddLeaseForwardMethods(RpcMethods* methods, const PeerIdentity* identity, Delivery* delivery);

// The asking half. Deadlines are of Clock::Real(). Thread-safe.
class LeaseForwardClient {
 public:
  explicit LeaseForwardClient(const PeerIdentity* identity) : identity_(*identity) {}

  void Renew(RpcChannel* channel, const std::vector<storage::LeaseId>& ids, absl::Time deadline,
             absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done);
  void TimeToLive(RpcChannel* channel, storage::LeaseId id, absl::Time deadline,
                  absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done);
  void RecordRenewals(RpcChannel* channel, peer::RecordRenewalsRequest request, absl::Time deadline,
                      LeaseForwarder::Recorded done);
  void RecallRenewals(RpcChannel* channel, peer::RecallRenewalsRequest request, absl::Time deadline,
                      LeaseForwarder::Recalled done);
  void AskForClients(RpcChannel* channel, peer::LeaseClientsRequest request, absl::Time deadline,
                     LeaseForwarder::ClientsFound done);

  // Cancels what is under way, whose `done` is then called with an error, and waits for it. Idempotent.
  void Stop() { calls_.Stop(); }

 private:
  const PeerIdentity& identity_;
  PeerCalls calls_;
};

}  // namespace keel::server
