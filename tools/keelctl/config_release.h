#pragma once

// The keys of a configuration in the store, and the transactions that release a new one (docs/configuration.md).

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/src/config_stage.h"
#include "keel/kv.h"

namespace keel::ctl {

using ConfigValues = std::map<std::string, std::string>;                  // Maps each key to its value.
using ConfigChanges = std::map<std::string, std::optional<std::string>>;  // nullopt deletes the key.

// A configuration as read at one revision.
struct StoredConfig {
  std::string prefix;
  int64_t revision = 0;
  std::vector<KeyValue> released;
  std::vector<KeyValue> staged;
  std::optional<KeyValue> previous;  // Records the configuration before the last release, for a rollback.
};

// Returns `prefix` with a final slash, or kInvalidArgument if it is empty or covers Keel's own keys.
absl::StatusOr<std::string> ConfigPrefix(std::string prefix);
absl::StatusOr<StoredConfig> ReadStoredConfig(Kv& kv, const std::string& prefix);
// Reads the values at `revision`. Returns kOutOfRange if that revision is compacted or in the future.
absl::StatusOr<ConfigValues> ReadConfigAt(Kv& kv, const std::string& prefix, int64_t revision);
// Returns the values from before the last release. Returns kNotFound if there was no earlier release, and kOutOfRange
// if the values were too large for the rollback record and their revision is compacted.
absl::StatusOr<ConfigValues> ReadPreviousConfig(Kv& kv, const StoredConfig& stored);

ConfigValues ReleasedValues(const StoredConfig& stored);
ConfigChanges ChangesTo(const StoredConfig& stored, const ConfigValues& wanted);

// The changes that a promotion or a rollback would make.
struct ConfigPlan {
  ConfigChanges changes;
  // The keys edited since the staging or the last release, whose edits the plan would overwrite.
  std::vector<std::string> overwritten;
};
// Plans the release of the staged changes to all instances. It and PlanRollback() detect `overwritten` keys by reading
// the old revision or, if that is compacted, by comparing mod revisions.
absl::StatusOr<ConfigPlan> PlanPromotion(Kv& kv, const StoredConfig& stored);
// Plans to undo the last release, touching only the keys that it changed. Fails like ReadPreviousConfig().
absl::StatusOr<ConfigPlan> PlanRollback(Kv& kv, const StoredConfig& stored);

struct ConfigStage {
  client::StageSelector selector;
  ConfigChanges changes;
};
// Returns the staged release, or kNotFound if there is none. Returns kFailedPrecondition if the staged keys are
// malformed or belong to another prefix.
absl::StatusOr<ConfigStage> StageOf(const StoredConfig& stored);

// The next two functions build transactions that fail if the configuration has changed since `stored` was read. They
// return kResourceExhausted if the changes exceed one transaction, and kFailedPrecondition if a changed key has a
// lease.

// Returns a transaction that releases `changes` to all instances and removes the staged release.
absl::StatusOr<Txn> ReleaseTxn(const StoredConfig& stored, const ConfigChanges& changes);
// Returns a transaction that replaces the staged release with `stage`.
absl::StatusOr<Txn> StageTxn(const StoredConfig& stored, const ConfigStage& stage);

}  // namespace keel::ctl
