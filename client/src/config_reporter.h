#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "absl/synchronization/mutex.h"
#include "keel/session.h"
#include "records/config_records.h"

namespace keel::client {

// Keeps an instance's latest report in the store, under a lease, and stores it again after an outage. The destructor
// removes the report. Thread-safe; the Client must outlive it.
class ConfigReporter {
 public:
  // `on_result` gets the outcome of each attempt to store a report, on the reporter's thread.
  ConfigReporter(Client& client, std::string prefix, std::function<void(const absl::Status&)> on_result);
  ~ConfigReporter();

  // Does not wait for the network.
  void Set(const records::ConfigReport& report);

 private:
  void Run(const std::stop_token& stop);
  absl::Status Store(const records::ConfigReport& report, const std::stop_token& stop);

  Client& client_;
  const std::string prefix_;
  const std::function<void(const absl::Status&)> on_result_;
  std::unique_ptr<Session> session_;  // Only the thread uses it.

  absl::Mutex mu_;
  std::optional<records::ConfigReport> wanted_ ABSL_GUARDED_BY(mu_);
  bool is_woken_ ABSL_GUARDED_BY(mu_) = false;
  std::jthread thread_;
};

}  // namespace keel::client
