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
  std::function<std::optional<uint64_t>(AppliedPosition)> entries_after = [](AppliedPosition) {
    return std::optional<uint64_t>();
  };
};

struct SalvageLoss {
  std::vector<std::string> damaged_files;  // These are of the first source.
  // No source can read all of these revisions. Each pair has the first one and the last one.
  std::vector<std::pair<Revision, Revision>> revisions;
  // These keys are known to be affected, and others may be too. Each list is sorted.
  std::vector<std::string> missing_keys;
  std::vector<std::string> older_keys;
  std::vector<std::string> revived_keys;  // They may have been deleted.
  // These sources have supplied keys, but are not known to be of the same founding.
  std::vector<std::string> unproven_sources;
  std::vector<std::string> borrowed_rules;  // Other sources have supplied these entries, such as user/ann.
  bool lacks_manifest = false;              // No table is known to be missing, but nothing proves it.
  bool has_damaged_meta = false;            // Leases, users, roles and namespaces may be missing or older.
  // Authentication was on, and is off so that a log's writes are not denied to lost users. The caller turns it on.
  bool has_suspended_auth = false;
  bool has_position = true;  // Otherwise no log can go on from the result, which is not bootstrapped.
  Revision last_revision;  // The first source has reached this one. The result may have gone back to an earlier point.
  std::vector<Revision> source_revisions;                        // Each source has reached that one.
  std::vector<std::optional<AppliedPosition>> source_positions;  // With damaged meta, it may be an earlier one.
  Revision revision;                                             // That of the result.
  uint64_t content_hash = 0;  // It tells apart results that have lost different things.

  bool is_of_salvage() const { return !source_revisions.empty(); }  // Otherwise nothing has filled this in.
  bool may_lack_meta() const { return has_damaged_meta || lacks_manifest; }
  // Returns true if the result is proven to have the keys and leases of the undamaged state.
  bool is_none() const { return revisions.empty() && missing_keys.empty() && revived_keys.empty() && !may_lack_meta(); }
};

// Returns true if the first source seems to open as an earlier state than it is, because its manifest has lost its end.
absl::StatusOr<bool> HasCutManifest(const SalvageOptions& options);

// Writes a database for StateStore::Install() into the new directory `dir`, and changes no source. The result has only
// the live keys, so the caller must compact its history before anybody reads that. It keeps the running hash, so
// after a loss the caller must mix `content_hash` into that.
absl::StatusOr<SalvageLoss> SalvageState(const SalvageOptions& options, const std::string& dir);

}  // namespace keel::storage
