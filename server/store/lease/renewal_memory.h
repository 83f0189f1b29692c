#pragma once

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "proto/renewals.pb.h"
#include "raft/node.h"
#include "server/cluster/lease_calls.h"
#include "server/store/lease/lease_clients.h"
#include "storage/state/state_store.h"

namespace keel::server {

// These convert between a time and an age on the wire. Both round towards `now`, which can only make a lease live
// longer.
uint64_t AgeOf(absl::Time time, absl::Time now);
absl::Time TimeOfAge(uint64_t age, absl::Time now);

// Remembers, in memory only, when each lease was granted and last renewed. A new leader collects these times from the
// members (README.md). Thread-safe.
class RenewalMemory final : public RenewalRecorder {
 public:
  // With more leases than this, everything is forgotten and a change of leader restarts the TTLs. The limit bounds
  // memory use, and keeps the answer of Recall() at about 10 MB.
  static constexpr size_t kLeasesMax = 400000;

  RenewalMemory(raft::MemberId self, const Clock* clock, const storage::StateStore* store)
      : self_(self), clock_(*clock), store_(*store), clients_(self, clock, store), since_(clock->Now()) {}
  // Must be called before Record() and Recall().
  void Attach(const raft::Node* node) { node_ = node; }

  // Records the renewals. OK also confirms that this member had not voted in a later term when the renewals were
  // recorded.
  absl::Status Record(const peer::RecordRenewalsRequest& request) override;
  // Returns the age of each lease's last renewal. From then on, Record() refuses earlier terms, even after a restart.
  // The ages exclude this member's outages, in which a client may have been unable to renew.
  absl::StatusOr<peer::RecallRenewalsResponse> Recall(const peer::RecallRenewalsRequest& request) const override;

  void OnGranted(const storage::LeaseRecord& lease);

  peer::LeaseClientsResponse Clients(const peer::LeaseClientsRequest& request) const override {
    return clients_.Find(request);
  }
  LeaseClients& clients() { return clients_; }

 private:
  struct Heard {
    absl::Time renewed = absl::InfinitePast();
    absl::Time granted;
    uint64_t grant_index = 0;
    uint64_t commit = 0;  // The entry is kept until this index is applied, because the grant may still be pending.
  };

  absl::Status CheckAddressee(uint64_t to) const;
  // Drops the leases that have ended, whenever the map has doubled.
  void Sweep(absl::Time now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const raft::MemberId self_;
  const Clock& clock_;
  const storage::StateStore& store_;
  const raft::Node* node_ = nullptr;
  LeaseClients clients_;

  mutable absl::Mutex mutex_;
  absl::Time since_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<storage::LeaseId, Heard> leases_ ABSL_GUARDED_BY(mutex_);
  size_t sweep_at_ ABSL_GUARDED_BY(mutex_) = 0;
  peer::RenewalHorizon horizon_ ABSL_GUARDED_BY(mutex_);
  absl::Time horizon_time_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace keel::server
