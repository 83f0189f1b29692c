#pragma once

// Reads the state of a migration from etcd (docs/migrate.md).

#include "absl/status/status.h"
#include "proto/keel_migration.pb.h"
#include "storage/state/state_store.h"

namespace keel::server {

inline api::MigrationState MigrationOf(const storage::StateStore& store) {
  api::MigrationState state;
  // An unreadable record must not open the cluster.
  if (!state.ParseFromString(store.migration())) state.set_phase(api::MigrationState::LOADING);
  return state;
}

// Returns whether the cluster refuses clients, because etcd still has the authoritative data.
inline bool IsMigrating(const api::MigrationState& state) {
  return state.phase() == api::MigrationState::LOADING || state.phase() == api::MigrationState::FOLLOWING;
}

// The code makes clients retry their reads, watches and renewals instead of giving them up.
inline absl::Status MigratingError() {
  return absl::UnavailableError("this cluster is copying an etcd, and serves clients after `keelctl migrate cutover`");
}

inline absl::Status MigrationPreventsDowngradeError() {
  return absl::FailedPreconditionError("a migration is under way; run `keelctl migrate cutover` before the downgrade");
}

}  // namespace keel::server
