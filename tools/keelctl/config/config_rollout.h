#pragma once

#include <ostream>
#include <string>

#include "records/release/stored_config.h"

namespace keel::ctl {

// Prints the progress of the rollout of release `number` until it ends or a signal comes, and returns the configuration
// as it is then. It also takes the steps if the user may, because a leader of version 0.3 does not.
absl::StatusOr<release::StoredConfig> FollowRollout(const release::Commit& commit, const std::string& prefix,
                                                    int64_t number, std::ostream& out);

// Returns the number of the staged release, or 0.
int64_t StagedNumber(const release::StoredConfig& stored);

}  // namespace keel::ctl
