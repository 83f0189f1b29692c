#pragma once

// Only the member that forms a cluster loads its --restore-from. The others tell it what they would have loaded, so
// that it passes over no newer backup.

#include <string>
#include "absl/status/status.h"
#include "server/cluster/healing/standing.h"

namespace keel::server {

// Sets no field if `place` is empty or has nothing to load. It may block for long.
joining::RestoreSource DescribeRestoreSource(const std::string& place);

// Fails if one of the `others` has another backup than `own`, which is at `place`, or an archive that reaches further.
// A backup does not say how new it is until it is unpacked, so the operator has to compare different ones.
absl::Status CheckIsBestSource(const std::string& place, const joining::RestoreSource& own, const Survey& others);

}  // namespace keel::server
