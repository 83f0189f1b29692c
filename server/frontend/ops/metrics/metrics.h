#pragma once

#include <memory>
#include "server/store/metrics.h"

namespace keel::server {

struct PeerCounters;
using PeerCountersSource = std::function<std::vector<PeerCounters>()>;

// Creates the member's Prometheus metrics. A command that takes longer than `slow_apply` is counted and logged.
std::unique_ptr<Metrics> CreateMetrics(MetricsDetail detail, absl::Duration slow_apply,
                                       PeerCountersSource peers = nullptr);

}  // namespace keel::server
