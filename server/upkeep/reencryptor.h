#pragma once

// Finishes a change of the encryption settings while the member serves. It rewrites the tables and the set-aside files
// that are outdated, one at a time, and reports what is left. A file is outdated if a new one would have another master
// key, or differ in having one. The files themselves record the progress, so a restart goes on where it stopped.

#include <atomic>
#include <cstdint>
#include <vector>

#include "base/job.h"
#include "server/store/metrics.h"
#include "storage/data_dir.h"
#include "storage/encryption/inventory.h"
#include "storage/state/state_store.h"

namespace keel::server {

class Reencryptor {
 public:
  // Adds the metrics, and starts the job if there are any keys. The arguments must outlive this object.
  Reencryptor(const storage::Keyring* keys, storage::DataDir* data_dir, storage::StateStore* store, Metrics* metrics);

  // Waits for the table that is being rewritten. Idempotent.
  void Stop() { job_.Stop(); }

 private:
  absl::Duration Step();
  // Lists and counts the outdated files. Returns true if there are none, and their removal is durable.
  absl::StatusOr<bool> Survey();
  absl::Status Rewrite(const storage::InventoryFile& file);
  bool CountsAsPlain(const storage::InventoryFile& file) const;
  void Complain(const absl::Status& status);

  const storage::Keyring& keys_;
  storage::DataDir& data_dir_;
  storage::StateStore& store_;
  std::atomic<uint64_t> plain_bytes_ = 0;
  std::atomic<uint64_t> old_key_bytes_ = 0;
  std::atomic<bool> is_finished_ = false;

  // Only the job uses these, once it has started.
  std::vector<storage::InventoryFile> outdated_;
  absl::Duration idle_pause_;
  absl::Time next_complaint_ = absl::InfinitePast();
  Job job_{"reencrypt", [this] { return Step(); }};
};

}  // namespace keel::server
