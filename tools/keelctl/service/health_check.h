#pragma once

// The checks of `keelctl service run`.

#include <stop_token>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "tools/keelctl/child_command.h"

namespace keel::ctl {

struct HealthCheck {
  enum class Kind { kHttp, kTcp, kGrpc, kCommand };
  Kind kind = Kind::kCommand;
  std::string text = {};  // As the user wrote it: a URL, or a command for sh.
  std::string url = {};   // The URL for libcurl.
  std::string grpc_service = {};
};

// Parses http://, https://, tcp://HOST:PORT, grpc://HOST:PORT[/SERVICE] or grpcs://. Other text is kInvalidArgument.
absl::StatusOr<HealthCheck> ParseCheckUrl(const std::string& text);

struct CheckLimits {
  absl::Duration timeout = absl::Seconds(2);
  std::string ca_file = {};  // If empty, the system's root certificates are used.
  bool skip_verify = false;
};

// Returns OK if the check passes, or else the reason. It blocks for at most `limits.timeout`, and returns within a
// second of a cancellation.
absl::Status RunHealthCheck(const HealthCheck& check, const CheckLimits& limits, const std::stop_token& cancel = {});

// Runs a check's command, and kills it after `timeout`. The empty `output` gets the beginning of what it prints.
absl::StatusOr<CommandEnd> RunCheckCommand(const std::vector<std::string>& argv, absl::Duration timeout,
                                           const std::stop_token& cancel, std::string* output);

// Changes an instance's health only after enough equal results in a row, to prevent flapping. Starts as failing.
class HealthThresholds {
 public:
  HealthThresholds(int passes, int failures) : passes_(passes), failures_(failures) {}

  // Returns whether the instance is passing after this result.
  bool Add(bool passed) {
    streak_ = passed == is_passing_ ? 0 : streak_ + 1;
    if (streak_ >= (is_passing_ ? failures_ : passes_)) {
      is_passing_ = passed;
      streak_ = 0;
    }
    return is_passing_;
  }

 private:
  const int passes_;
  const int failures_;
  bool is_passing_ = false;
  int streak_ = 0;  // Consecutive results that contradict `is_passing_`.
};

}  // namespace keel::ctl
