#pragma once

// Restores a state from before the cut-over of a migration from etcd.

#include <cstdint>

#include "absl/status/statusor.h"
#include "raft/entry.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Returns whether the entry is a step that copies etcd's history. Unlike other entries, it may hold many revisions.
bool CopiesRevisions(const raft::Entry& entry);
// Returns such an entry as it would be if etcd had stopped at `revision`, or kOutOfRange if etcd had compacted that.
absl::StatusOr<raft::Entry> CutAfterRevision(raft::Entry entry, int64_t revision);

// Opens a restored state to clients if it is still copying etcd, and returns whether it was. Returns
// kFailedPrecondition if the copy is no state that etcd ever had.
absl::StatusOr<bool> EndMigration(storage::StateStore* store);

}  // namespace keel::server
