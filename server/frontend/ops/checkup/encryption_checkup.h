#pragma once

// Implements the `keelctl doctor` checks for encryption at rest. Does no I/O.

#include <vector>

#include "server/frontend/ops/checkup/checkup.h"

namespace keel {

// Returns nothing for a cluster that does not use encryption.
std::vector<Finding> ExamineEncryption(const ClusterFacts& facts);

}  // namespace keel
