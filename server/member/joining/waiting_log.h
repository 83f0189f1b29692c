#pragma once

#include <string>
#include "absl/time/time.h"
#include "base/clock.h"
#include "base/log.h"

namespace keel::server {

// Logs why a member waits: a new reason within seconds, and an old one every minute. Not thread-safe.
class WaitingLog {
 public:
  // `message` must be a string literal.
  explicit WaitingLog(const char* message) : message_(message) {}

  void Say(const std::string& reason) {
    const absl::Time now = Clock::Real().Now();
    if (now - logged_at_ < (reason == reason_ ? absl::Minutes(1) : absl::Seconds(2))) return;
    logged_at_ = now;
    reason_ = reason;
    KEEL_LOG_WARN(message_, {{"reason", reason}});
  }

 private:
  const char* message_;
  std::string reason_;
  absl::Time logged_at_ = Clock::Real().Now();
};

}  // namespace keel::server
