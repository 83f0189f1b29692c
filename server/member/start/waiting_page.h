#pragma once

#include <cstdint>
#include <string>
#include "proto/joining.pb.h"
#include "server/store/metrics.h"

namespace keel::server {

// Returns /metrics for a member that does not run yet, so that alerts and `keelctl doctor` see it. `advice` holds the
// labels of keel_recovery_info.
std::string WaitingPage(const joining::Standing& own, const std::string& reason, const Metrics::Labels& advice,
                        uint64_t set_aside_bytes);

}  // namespace keel::server
