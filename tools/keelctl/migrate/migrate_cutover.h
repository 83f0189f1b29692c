#pragma once

// The cut-over of a migration. etcd and Keel never both accept writes: Keel opens only while etcd has an alarm of this
// claim, and an alarm is disarmed only when the claim that raised it can no longer open Keel.

#include <cstdint>

#include "tools/keelctl/migrate/migrate_copier.h"

namespace keel::ctl {

struct CutoverResult {
  int64_t revision = 0;
  size_t leases = 0;
  absl::Duration pause;  // How long neither cluster accepted writes.
};

// Compares the clusters, stops etcd's writes, copies the rest, and opens Keel. An error says whether etcd accepts
// writes again.
absl::StatusOr<CutoverResult> CutOver(MigrationEnds& ends, absl::Duration max_pause);

// Ends a cut-over that is running or was killed, and lets etcd accept writes. Fails if Keel is open.
absl::Status AbortCutover(MigrationEnds& ends);

// Returns whether a cut-over of this migration has raised the alarm with this member id.
bool IsCutoverAlarm(const api::MigrationState& state, uint64_t member_id);

}  // namespace keel::ctl
