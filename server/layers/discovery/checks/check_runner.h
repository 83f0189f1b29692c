#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include "base/ip_address.h"
#include "base/job.h"
#include "server/layers/discovery/checks/check_monitor.h"
#include "server/layers/discovery/checks/check_probes.h"
#include "server/recipes/leader_watch.h"
#include "server/recipes/own_requests.h"
#include "server/store/metrics.h"

namespace keel::server::consul {

// Runs the health checks of the catalog while this member leads, and writes their changes.
class CheckRunner {
 public:
  struct Options {
    // A member calls instances only if its operator has switched Consul's API on. It always notices the end of a TTL.
    bool may_probe = false;
    IpNetworks networks;
    std::string ca_file;
    uint32_t consul_guard_percent = 100;
    uint32_t eureka_guard_percent = 50;
  };

  CheckRunner(Options options, Store* store, Metrics* metrics);
  void Stop();
  // Returns whether this member leads, and has checks that it may not run. Thread-safe.
  bool HasRestingChecks() const;

 private:
  absl::Duration Step();
  absl::Status Load(const std::set<std::string>& changed);
  void StartProbe(const std::shared_ptr<MonitoredCheck>& monitored);
  bool HasSessions(const MonitoredCheck& monitored) const;
  absl::Time LastRenewal(int64_t lease) const;

  const Options options_;
  Store& store_;
  std::atomic<uint64_t> probes_ = 0;
  std::atomic<uint64_t> retentions_ = 0;
  const ProbeRules rules_{options_.networks, options_.ca_file, &store_.clock(), &probes_};
  LeaderWatch watch_;
  OwnRequests requests_{&store_};
  // These two exist while the watch is open.
  std::optional<CheckMonitor> monitor_;
  std::optional<Prober> prober_;
  bool has_warned_ = false;
  mutable absl::Mutex mu_;
  std::vector<std::weak_ptr<MonitoredCheck>> resting_
      ABSL_GUARDED_BY(mu_);  // Some of the checks that were due in vain.
  Job job_{"checks", [this] { return Step(); }};
};

}  // namespace keel::server::consul
