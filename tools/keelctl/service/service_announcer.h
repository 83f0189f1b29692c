#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "keel/service_registry.h"
#include "tools/keelctl/service/health_check.h"

namespace keel::ctl {

struct Announcement {
  std::string service;
  ServiceInstance instance;
  RegisterOptions options;
  std::vector<HealthCheck> checks;  // All must pass.
  CheckLimits limits;
  absl::Duration interval;
  int passes = 1;    // This many passes in a row make the instance passing.
  int failures = 2;  // This many failures in a row make the instance failing.
};

// Runs an instance's health checks on a thread and updates its registration with the results. Keeps retrying while the
// cluster is unreachable. Thread-safe.
class ServiceAnnouncer {
 public:
  // `say` is called on the announcer's thread with a message for every change of state.
  ServiceAnnouncer(Client& client, Announcement announcement, std::function<void(const std::string&)> say);
  ~ServiceAnnouncer();

  // Deregisters for good, without waiting for a running check. Idempotent.
  void Stop();
  // Returns the error if the first registration failed with a non-retryable error, and OK otherwise.
  absl::Status refusal() const;

 private:
  void Run();
  // Publishes `report` in the registration, and returns a message for the user.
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
