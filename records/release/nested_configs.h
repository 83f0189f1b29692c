#pragma once

#include "records/release/proposal.h"

namespace keel::release {

// Returns kFailedPrecondition if the proposal would change a file, or end the stage, of another configuration below the
// prefix. That happens when a prefix is one folder too short.
absl::Status CheckSparesNestedConfigs(const Commit& commit, const StoredConfig& stored, const Proposal& proposal);

}  // namespace keel::release
