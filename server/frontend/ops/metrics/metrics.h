#pragma once

#include <memory>
#include "server/store/metrics.h"

namespace keel::server {

// Creates the member's Prometheus metrics. A command that takes longer than `slow_apply` is counted and logged.
std::unique_ptr<Metrics> CreateMetrics(MetricsDetail detail, absl::Duration slow_apply);

}  // namespace keel::server
