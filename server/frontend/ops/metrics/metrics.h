#pragma once

#include <memory>
#include "server/store/metrics.h"

namespace keel::server {

// Returns metrics in Prometheus's format. A command that takes longer than `slow_apply` is counted and logged.
std::unique_ptr<Metrics> CreateMetrics(MetricsDetail detail, absl::Duration slow_apply);

}  // namespace keel::server
