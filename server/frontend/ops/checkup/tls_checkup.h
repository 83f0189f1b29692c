#pragma once

// Implements the `keelctl doctor` checks for certificates and for ports without TLS. Does no I/O.

#include <vector>

#include "server/frontend/ops/checkup/checkup.h"

namespace keel {

std::vector<Finding> ExamineTls(const ClusterFacts& facts);

}  // namespace keel
