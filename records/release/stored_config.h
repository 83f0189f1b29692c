#pragma once

// Reads a configuration from the store (docs/config-releases.md).

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "records/config_records.h"
#include "records/config_stage.h"
#include "records/kv.h"
#include "records/release/history.h"
#include "records/release/rollout_record.h"

namespace keel::release {

using records::Commit;

using Files = records::ConfigFiles;
using Changes = std::map<std::string, std::optional<std::string>>;  // nullopt deletes the file.

Changes ChangesBetween(const Files& before, const Files& after);
Files WithChanges(Files files, const Changes& changes);

// A configuration as read at one revision.
struct StoredConfig {
  std::string prefix;
  int64_t revision = 0;
  std::vector<records::Pair> released;
  Files files;  // The contents of `released`.
  std::vector<records::Pair> staged;
  std::optional<records::Pair> previous;  // Records the configuration before the last release, for a rollback.
  History recorded;                       // The entries as they are stored.
  History history;                        // The same, corrected for a stage that has ended without a record.
  absl::StatusOr<Files> schemas;          // The schemas of the release in force, or why they cannot be read.
  std::optional<Rollout> rollout;         // It is set only if it belongs to the present stage.
  int64_t rollout_revision = 0;           // The mod revision of its key, which an older keelctl may have left behind.
};

// Returns `prefix` with a final slash, or kInvalidArgument if it is empty or covers Keel's own keys.
absl::StatusOr<std::string> ConfigPrefix(std::string prefix);
absl::StatusOr<StoredConfig> ReadStoredConfig(const Commit& commit, const std::string& prefix);
// Returns a text that changes with the files, the stage and the history.
std::string Fingerprint(const StoredConfig& stored);
// Reads the files at `revision`. Returns kOutOfRange if that revision is compacted or in the future.
absl::StatusOr<Files> ReadConfigAt(const Commit& commit, const std::string& prefix, int64_t revision);
// Returns the files from before the last release. Returns kNotFound if there was no earlier release, and kOutOfRange if
// they were not saved and their revision is compacted.
absl::StatusOr<Files> ReadPreviousConfig(const Commit& commit, const StoredConfig& stored);

struct Contents {
  // Returns the files together with the schemas, as they lay in the directory.
  Files All() const;

  Files files = {};
  Files schemas = {};
};
// Returns kNotFound if the history lacks the release, and kDataLoss if its saved copy is damaged.
absl::StatusOr<Contents> ReadRelease(const Commit& commit, const StoredConfig& stored, int64_t number);

struct Difference {
  Files before;
  Files after;
};
// Returns the files and schemas of a release and of its base. Fails like ReadRelease() for either.
absl::StatusOr<Difference> ReadDifference(const Commit& commit, const StoredConfig& stored, int64_t number);

struct Stage {
  records::StageSelector selector;
  Changes changes;
};
// Returns the staged release, or kNotFound if there is none. Returns kFailedPrecondition if the staged keys are
// malformed or belong to another prefix.
absl::StatusOr<Stage> StageOf(const StoredConfig& stored);
// Returns a text such as "10% of the instances with zone=a".
std::string AudienceText(const records::StageSelector& selector);

}  // namespace keel::release
