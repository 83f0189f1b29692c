#pragma once

// What `doctor` makes of a cluster's certificates, and of ports that have none. Pure.

#include <vector>

#include "server/frontend/ops/checkup/checkup.h"

namespace keel {

std::vector<Finding> ExamineTls(const ClusterFacts& facts);

}  // namespace keel
