#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "absl/time/time.h"
#include "proto/consul.pb.h"
#include "server/layers/discovery/services/mass_failure_guard.h"

namespace keel::server::consul {

// A check with this output removes no instance, because it is not known to have failed.
inline constexpr char kUnknownScriptOutput[] = "the agent has no usable file with this script; see its log";

struct CheckResult {
  consulpb::Health health = consulpb::CRITICAL;
  std::string output;
  bool is_silent = false;  // The instance was not heard, so the fault may be the leader's or the network's.
};

// What the leader or an agent knows of one check that has a TTL or is probed.
struct MonitoredCheck {
  // Records the result of the probe that CheckMonitor::TakeDue() has asked for.
  void OnProbed(CheckResult result, absl::Time now);

  consulpb::Check check;  // As stored.
  std::string node;
  std::string host;
  std::string service;           // Empty for a node's check.
  int64_t lease = 0;             // The lease of a TTL check. Zero once it has expired.
  uint32_t guard_percent = 100;  // It is the same for all checks of a service.

  std::optional<CheckResult> verdict;  // What the stored check should say.
  absl::Time silent_since;             // Valid while the verdict is a silent one.
  absl::Time heard_at = absl::InfinitePast();
  absl::Time critical_since = absl::InfiniteFuture();
  absl::Time reported_at = absl::InfinitePast();
  absl::Time probed_at = absl::InfinitePast();
  absl::Time next_probe = absl::InfinitePast();
  bool is_probing = false;
  bool was_silent = false;  // The last probe got no answer.
  int64_t streak = 0;       // The number of successes in a row, or minus the number of failures.
};

// Decides when checks are probed, and which results are written, with the guard against mass failure (docs/consul.md).
// It does no I/O and reads no clock. Not thread-safe.
class CheckMonitor {
 public:
  using Checks = std::vector<std::shared_ptr<MonitoredCheck>>;
  static constexpr absl::Duration kRetainMax = absl::Minutes(10);
  struct Options {
    bool is_agent = false;        // An agent probes its own checks, and the leader all others.
    absl::Duration repeat_after;  // A report that has had no effect is repeated after this time.
    std::function<absl::Time(int64_t lease)> last_renewal;
    // The guard spares no check on which a session depends, because that would keep the session's locks.
    std::function<bool(const MonitoredCheck&)> has_sessions = [](const MonitoredCheck&) { return false; };
  };

  explicit CheckMonitor(Options options) : options_(std::move(options)) {}

  // Sets the checks of the registration under `key`. Only the first group of their fields counts.
  void Track(const std::string& key, std::vector<MonitoredCheck> checks, absl::Time now);
  // Returns the checks to probe now. The checks of a service with one interval are due together.
  Checks TakeDue(absl::Time now);
  // Returns at most `max` changes to write.
  std::vector<consulpb::Report> Review(absl::Time now, size_t max);

 private:
  struct Service {
    std::map<std::string, Checks> instances;  // By key.
    MassFailureGuard guard;
    bool is_in_doubt = false;  // Too many would be silent if those fail that have not been heard lately.
  };

  void CountSilence(Service* service, absl::Time now) const;
  std::optional<consulpb::Report::Kind> Decide(const Service& service, const MonitoredCheck& monitored,
                                               absl::Time now) const;

  const Options options_;
  std::map<std::string, Service> services_;
  std::map<std::string, std::string> service_of_key_;
  std::set<std::string> silent_agents_;  // The keys of their nodes.
};

}  // namespace keel::server::consul
