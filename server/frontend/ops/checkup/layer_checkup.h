#pragma once

#include "server/frontend/ops/checkup/checkup.h"

namespace keel {

// Reports what the members' layers say of their own troubles.
std::vector<Finding> ExamineLayers(const ClusterFacts& facts);

}  // namespace keel
