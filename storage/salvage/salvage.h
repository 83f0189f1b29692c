#pragma once

// Makes a sound state out of a damaged one, and says what that has cost. README.md has the rules.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/state/state_store.h"

namespace keel::storage {

struct SalvageSource {
  std::string name;      // Messages use it.
  std::string database;  // This is the directory of a generation, or of a checkpoint.
};

struct SalvageOptions {
  std::vector<SalvageSource> sources;  // The first one is restored, and the others fill its holes.
  std::string scratch;                 // It must not exist. The caller removes it, and applies the files' keys to it.
  // Returns the number of entries after that position in the member's log, or nullopt if the log does not reach it.
  std::function<std::optional<uint64_t>(AppliedPosition)> entries_after = nullptr;
};

struct SalvageLoss {
  std::vector<std::string> damaged_files;  // These are of the first source.
  // No source can read all of these revisions. Each pair has the first one and the last one.
  std::vector<std::pair<Revision, Revision>> revisions;
  // These keys are known to be affected, and others may be too. Each list is sorted.
  std::vector<std::string> missing_keys;
  std::vector<std::string> older_keys;
  std::vector<std::string> revived_keys;  // They may have been deleted.
  bool has_damaged_meta = false;          // Leases, users, roles and namespaces may be missing or older.
  bool has_position = true;               // Otherwise no log can go on from the result, which is not bootstrapped.
  Revision last_revision;                 // Without a position, later ones may be lost.

  // Returns true if the result is proven to have the keys, leases and running hash of the undamaged state.
  bool is_none() const {
    return revisions.empty() && missing_keys.empty() && revived_keys.empty() && !has_damaged_meta;
  }
};

// Writes a database for StateStore::Install() into the new directory `dir`, and changes no source. The result has only
// the live keys, so the caller must compact its history before anybody reads that.
absl::StatusOr<SalvageLoss> SalvageState(const SalvageOptions& options, const std::string& dir);

}  // namespace keel::storage
