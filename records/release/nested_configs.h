#pragma once

#include "records/release/proposal.h"

namespace keel::release {

// Returns kFailedPrecondition if the proposal would change a file, or end the stage, of another configuration below the
// prefix, or if a first release would delete keys or lie inside another. Then the prefix is too short or too long.
absl::Status CheckSparesNestedConfigs(const Commit& commit, const StoredConfig& stored, const Proposal& proposal);

// Returns the prefix of a configuration below `prefix` in which one of the files lies, or an empty text.
absl::StatusOr<std::string> FindNestedConfig(const Commit& commit, const std::string& prefix, const Changes& files);

}  // namespace keel::release
