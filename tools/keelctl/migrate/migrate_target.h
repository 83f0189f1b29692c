#pragma once

// The Keel side of a migration: numbers the steps, and gathers changes into steps that fit the members' request limit.
// Every step fails with kAborted once another process has claimed the migration.

#include <cstdint>

#include "keel/client.h"
#include "proto/keel_migration.pb.h"
#include "storage/state/record.h"
#include "tools/keelctl/migrate/migrate_retry.h"

namespace keel::ctl {

class MigrationTarget {
 public:
  MigrationTarget(Client& keel, MigrationRetry& retry) : keel_(keel), retry_(retry) {}

  Client& client() { return keel_; }

  // These describe the cluster as of its last answer.
  const api::MigrationResponse& status() const { return status_; }
  const api::MigrationState& state() const { return status_.state(); }
  bool is_loading() const { return state().phase() == api::MigrationState::LOADING; }
  bool is_open() const { return state().phase() == api::MigrationState::OPEN; }
  bool is_driver() const { return driver_ != 0 && state().driver() == driver_; }
  // Returns the epoch of this process's last claim.
  uint64_t epoch() const { return epoch_; }

  absl::Status Refresh();
  absl::Status Claim(uint64_t source_cluster_id);
  // Gives up the claim. After OK, no step of this process can still take effect, and is_open() tells whether one has
  // opened the cluster.
  absl::Status Release();
  absl::Status Send(api::MigrationStepRequest step);

  // Queues a change unless the cluster has it, and sends the queue when it is full.
  absl::Status Add(int32_t sub, const storage::KeyValueFields& kv);
  // Sends the queue, which ends with a whole revision. While the cluster is loading, this ends the load.
  absl::Status Flush();
  void set_snapshot_compact_revision(int64_t revision) { snapshot_compact_revision_ = revision; }

 private:
  absl::Status SendQueue();

  Client& keel_;
  MigrationRetry& retry_;
  api::MigrationResponse status_;
  uint64_t driver_ = 0;
  uint64_t epoch_ = 0;
  uint64_t next_sequence_ = 0;
  api::MigrationStepRequest::Changes queue_;
  size_t queue_bytes_ = 0;
  int64_t snapshot_compact_revision_ = 0;
};

}  // namespace keel::ctl
