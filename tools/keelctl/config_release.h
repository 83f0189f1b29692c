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

using ConfigValues = std::map<std::string, std::string>;                  // By key.
using ConfigChanges = std::map<std::string, std::optional<std::string>>;  // nullopt deletes the key.

// A configuration as read at one revision.
struct StoredConfig {
  std::string prefix;
  int64_t revision = 0;
  std::vector<KeyValue> released;
  std::vector<KeyValue> staged;
  std::optional<KeyValue> previous;  // The record that a rollback uses.
};

// `prefix` with a final slash. kInvalidArgument: it is empty, or includes Keel's own keys.
absl::StatusOr<std::string> ConfigPrefix(std::string prefix);
absl::StatusOr<StoredConfig> ReadStoredConfig(Kv& kv, const std::string& prefix);
// kOutOfRange says that the revision is compacted or not reached.
absl::StatusOr<ConfigValues> ReadConfigAt(Kv& kv, const std::string& prefix, int64_t revision);
// What the keys were before the last release. kNotFound: there was no earlier release. kOutOfRange: the earlier one was
// too large to be saved, and is compacted.
absl::StatusOr<ConfigValues> ReadPreviousConfig(Kv& kv, const StoredConfig& stored);

ConfigValues ReleasedValues(const StoredConfig& stored);
ConfigChanges ChangesTo(const StoredConfig& stored, const ConfigValues& wanted);

// What a promotion or a rollback would change.
struct ConfigPlan {
  ConfigChanges changes;
  std::vector<std::string> overwritten;  // These keys were edited after the stage or release, and would lose that edit.
};
// Both functions read the history, and judge by the keys' revisions alone where it is compacted.
absl::StatusOr<ConfigPlan> PlanPromotion(Kv& kv, const StoredConfig& stored);
// The plan leaves alone the keys that the last release did not change. The errors are those of ReadPreviousConfig().
absl::StatusOr<ConfigPlan> PlanRollback(Kv& kv, const StoredConfig& stored);

struct ConfigStage {
  client::StageSelector selector;
  ConfigChanges changes;
};
// kNotFound: nothing is staged. kFailedPrecondition: the staged keys are malformed, or belong to another prefix.
absl::StatusOr<ConfigStage> StageOf(const StoredConfig& stored);

// These transactions fail if the configuration has changed since `stored` was read. kResourceExhausted: the changes do
// not fit into one transaction. kFailedPrecondition: a key to be changed is attached to a lease.

// Releases `changes` to all instances, and ends the stage.
absl::StatusOr<Txn> ReleaseTxn(const StoredConfig& stored, const ConfigChanges& changes);
// Replaces the stage.
absl::StatusOr<Txn> StageTxn(const StoredConfig& stored, const ConfigStage& stage);

}  // namespace keel::ctl
