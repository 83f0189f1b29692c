#pragma once

#include <string>
#include <vector>
#include "absl/container/btree_map.h"
#include "absl/synchronization/mutex.h"
#include "raft/types.h"
#include "storage/state/state_store.h"

namespace keel::server {

// The leases that an entry of the log may revoke or bar once it is applied. Raft's limits on unapplied entries bound
// it. Add() may be called on any thread, and never waits for the state. The other methods need one caller at a time.
class PendingEnds {
 public:
  // An entry names its lease by the id, or by a key on it.
  struct End {
    raft::Index index;
    storage::LeaseId id = {};
    std::string key = {};
  };

  explicit PendingEnds(const storage::StateStore* store) : store_(*store) {}

  void Add(End end);
  // Takes in what has been added, and forgets the entries up to `applied`.
  void Update(raft::Index applied);
  bool Contains(storage::LeaseId id) const { return leases_.contains(id); }

 private:
  const storage::StateStore& store_;
  absl::Mutex mutex_;
  std::vector<End> added_ ABSL_GUARDED_BY(mutex_);
  std::vector<End> unresolved_;  // The entry that creates the key may not be applied yet either.
  absl::btree_map<storage::LeaseId, raft::Index> leases_;
};

}  // namespace keel::server
