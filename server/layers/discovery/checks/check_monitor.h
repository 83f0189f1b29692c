#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>
#include "absl/time/time.h"
#include "proto/consul.pb.h"

namespace keel::server::consul {

struct CheckResult {
  consulpb::Health health = consulpb::CRITICAL;
  std::string output;
  bool is_silent = false;  // The instance was not heard, so the fault may be the leader's or the network's.
};

// What the leader knows of one TTL, HTTP, TCP or gRPC check.
struct MonitoredCheck {
  // Records the result of the probe that CheckMonitor::TakeDue() has asked for.
  void OnProbed(CheckResult result, absl::Time now);

  consulpb::Check check;  // As stored.
  std::string node;
  std::string host;
  std::string service;  // Empty for a node's check.
  int64_t lease = 0;    // The lease of a TTL check. Zero once it has expired.

  std::optional<CheckResult> verdict;  // What the stored check should say.
  absl::Time silent_since;             // Valid while the verdict is a silent one.
  absl::Time heard_at = absl::InfinitePast();
  absl::Time critical_since = absl::InfiniteFuture();
  absl::Time reported_at = absl::InfinitePast();
  absl::Time probed_at = absl::InfinitePast();
  absl::Time next_probe = absl::InfinitePast();
  bool is_probing = false;
  int64_t streak = 0;  // The number of successes in a row, or minus the number of failures.
};

// Decides when checks are probed, and which results are written, with the guard against mass failure (docs/consul.md).
// It does no I/O and reads no clock. Not thread-safe.
class CheckMonitor {
 public:
  using Checks = std::vector<std::shared_ptr<MonitoredCheck>>;
  static constexpr absl::Duration kRetainMax = absl::Minutes(10);
  struct Options {
    uint32_t guard_percent = 50;
    absl::Duration repeat_after;  // A report that has had no effect is repeated after this time.
    std::function<absl::Time(int64_t lease)> last_renewal;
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
    std::map<std::string, Checks> instances;        // By key.
    absl::Time exceeded_at = absl::InfinitePast();  // When too many instances were last silent.
    bool is_in_doubt = false;  // Too many would be silent if those fail that have not been heard lately.
  };

  void CountSilence(Service* service, absl::Time now) const;
  static std::optional<consulpb::Report::Kind> Decide(const Service& service, const MonitoredCheck& monitored,
                                                      absl::Time now);

  const Options options_;
  std::map<std::string, Service> services_;
  std::map<std::string, std::string> service_of_key_;
};

}  // namespace keel::server::consul
