#pragma once

#include <map>
#include <string>
#include <utility>
#include "absl/synchronization/mutex.h"
#include "proto/keel_auth.pb.h"
#include "server/store/guard/client_limits.h"
#include "server/store/member.h"
#include "server/transport/net/client_origin.h"
#include "server/transport/net/fair_share.h"

namespace keel::server {

// Limits each client's share of the resources that outlast a request (docs/protocol.md, "Limits"). Thread-safe.
class ClientShares {
 public:
  ClientShares(const ClientLimits& limits, const Member* member);

  // Returns the name that a caller's usage is charged to: its user, or its address while authentication is off. Both
  // arguments may be null.
  std::string HolderOf(const auth::Identity* identity, const ClientOrigin* origin) const;

  FairShare& streams() { return streams_; }
  FairShare& watchers() { return watchers_; }
  FairShare& waiters() { return waiters_; }
  FairShare& leases() { return leases_; }

  // Keeps the ticket until the lease ends. The state does not record a lease's owner, so a lease granted through
  // another member, or before a restart, counts only towards the total.
  void KeepForLease(storage::LeaseId id, FairShare::Ticket ticket);
  // Releases the tickets of some ended leases. The owner calls this several times a second.
  void Refresh(int64_t leases_in_store);

 private:
  void SweepLeases(size_t count) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Member& member_;
  FairShare streams_;
  FairShare watchers_;
  FairShare waiters_;
  FairShare leases_;
  absl::Mutex mu_;
  std::map<storage::LeaseId, FairShare::Ticket> granted_ ABSL_GUARDED_BY(mu_);
  storage::LeaseId last_swept_ ABSL_GUARDED_BY(mu_);
};

// Returns the units to charge for keeping `bytes` of a request in memory: one, plus one per KiB.
inline int64_t UnitsFor(size_t bytes) { return 1 + static_cast<int64_t>(bytes / 1024); }

// Registers usage and refusal metrics, such as keel_client_leases and keel_client_leases_refused_total. `share` must
// outlive the last scrape.
void AddShareSeries(const FairShare* share, Metrics* metrics);

}  // namespace keel::server
