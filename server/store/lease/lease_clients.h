#pragma once

#include <string>
#include <vector>
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "server/store/lease/lease_keeper.h"

namespace keel::server {

// Remembers, in memory only, from which address each lease was last granted or renewed through this member. The table
// has at most twice as many entries as there were leases at its last sweep. Thread-safe.
class LeaseClients {
 public:
  LeaseClients(raft::MemberId self, const Clock* clock, const storage::StateStore* store)
      : self_(self), clock_(*clock), store_(*store) {}

  void Note(storage::LeaseId id, const std::string& address);
  peer::LeaseClientsResponse Find(const peer::LeaseClientsRequest& request) const;
  // Implements LeaseKeeper::FindClients().
  void FindInCluster(const std::vector<storage::LeaseId>& ids, LeaseForwarder* peers, absl::Duration timeout,
                     absl::AnyInvocable<void(LeaseAddresses)> done) const;

 private:
  struct Client {
    std::string address;
    absl::Time heard;
  };

  const raft::MemberId self_;
  const Clock& clock_;
  const storage::StateStore& store_;

  mutable absl::Mutex mutex_;
  absl::flat_hash_map<storage::LeaseId, Client> clients_ ABSL_GUARDED_BY(mutex_);
  size_t sweep_at_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace keel::server
