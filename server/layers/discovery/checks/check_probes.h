#pragma once

#include <atomic>
#include "base/clock.h"
#include "server/layers/discovery/checks/check_monitor.h"
#include "server/layers/discovery/checks/prober.h"

namespace keel::server::consul {

struct ProbeRules {
  IpNetworks networks;  // As in AddressRule.
  std::string ca_file;
  const Clock* clock = &Clock::Real();
  std::atomic<uint64_t>* probes = nullptr;  // If set, it counts the finished probes.
};

// Has `prober` run an HTTP, TCP or gRPC check that is due, and gives the check its result. `rules` outlives the prober.
void QueueProbe(const std::shared_ptr<MonitoredCheck>& monitored, const ProbeRules* rules, Prober* prober);

}  // namespace keel::server::consul
