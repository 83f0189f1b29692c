#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace keel::ctl {

// Parses a duration flag. A bare number means seconds, as in the --ttl of `lock`.
inline absl::StatusOr<absl::Duration> DurationFlag(const char* flag, const std::string& text, absl::Duration least) {
  absl::Duration duration;
  if ((absl::ParseDuration(text, &duration) || absl::ParseDuration(text + "s", &duration)) && duration >= least &&
      duration <= absl::Hours(24)) {
    return duration;
  }
  return absl::InvalidArgumentError(
      absl::StrCat(flag, ": '", text, "' is not a duration from ", absl::FormatDuration(least), " to 24h, such as 5s"));
}

}  // namespace keel::ctl
