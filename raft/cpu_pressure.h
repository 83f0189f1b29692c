#pragma once

#include <optional>
#include <string>
#include <utility>

#include "absl/time/time.h"

namespace keel::raft {

// Whether tasks on this machine queue for its processors, by Linux's pressure stall information. Never high where the
// kernel does not provide that. Thread-compatible.
class CpuPressure {
 public:
  explicit CpuPressure(std::string path = "/proc/pressure/cpu") : path_(std::move(path)) {}

  // Reads the kernel's counter. The result covers the time since the previous call.
  bool IsHigh(absl::Time now);

 private:
  const std::string path_;
  absl::Time read_at_;
  std::optional<absl::Duration> stalled_;  // The counter at `read_at_`.
};

}  // namespace keel::raft
