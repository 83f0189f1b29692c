#pragma once

#include <string>
#include "proto/joining.pb.h"
#include "server/store/metrics.h"

namespace keel::server {

// Returns /metrics for a member that does not run yet, so that alerts and `keelctl doctor` see it. `advice` holds the
// labels of keel_recovery_info.
std::string WaitingPage(const joining::Standing& own, const std::string& reason, const Metrics::Labels& advice);

}  // namespace keel::server
