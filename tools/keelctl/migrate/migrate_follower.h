#pragma once

// The work of `keelctl migrate start`, before and after the cut-over.

#include "tools/keelctl/migrate/migrate_copier.h"

namespace keel::ctl {

// Loads a snapshot if need be, and copies etcd's changes until Keel is open. It waits while another process has claimed
// the migration, and goes on when that process releases it.
absl::Status FollowUntilOpen(MigrationEnds& ends);

// Renews at Keel the leases that are alive at etcd, until none is left or etcd has stopped. etcd's alarm does not
// refuse renewals, so without this a client that has not moved yet would lose its lock without noticing.
absl::Status RelayLeases(MigrationEnds& ends);

}  // namespace keel::ctl
