#pragma once

#include <vector>
#include "server/frontend/ops/checkup/checkup.h"

namespace keel {

// Returns a warning for each namespace that refuses writes.
std::vector<Finding> ExamineNamespaces(const ClusterFacts& facts);

}  // namespace keel
