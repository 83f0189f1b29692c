#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "keel/service_registry.h"
#include "tools/keelctl/health_check.h"

namespace keel::ctl {

struct Announcement {
  std::string service;
  ServiceInstance instance;
  RegisterOptions options;
  std::vector<HealthCheck> checks;  // All must pass.
  CheckLimits limits;
  absl::Duration interval;
  int passes = 1;    // In a row, to become passing.
  int failures = 2;  // In a row, to become failing.
};

// Runs an instance's checks on a thread and keeps its registration in step with them, however long the cluster is away.
// Thread-safe.
class ServiceAnnouncer {
 public:
  // `say` is told every change of state, on the announcer's thread.
  ServiceAnnouncer(Client& client, Announcement announcement, std::function<void(const std::string&)> say);
  ~ServiceAnnouncer();

  // Deregisters for good, without waiting for a running check. Idempotent.
  void Stop();
  // Not OK: the cluster has refused the first registration in a way that another try would not change.
  absl::Status refusal() const;

 private:
  void Run();
  // Returns what to tell the user.
  std::string Announce(const HealthReport& report);

  ServiceRegistry registry_;
  Announcement announcement_;
  const std::function<void(const std::string&)> say_;
  std::stop_source stop_;

  absl::Mutex registration_mu_;  // Held during calls to the cluster. Taken before `mu_`.
  std::unique_ptr<ServiceRegistration> registration_ ABSL_GUARDED_BY(registration_mu_);

  mutable absl::Mutex mu_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  absl::Status refusal_ ABSL_GUARDED_BY(mu_);
  std::thread thread_;
};

}  // namespace keel::ctl
