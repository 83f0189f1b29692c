#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/duration.h"

namespace keel::ctl {

// A bare number means seconds, and "inf" means no limit.
inline bool ReadDurationFlag(const std::string& text, absl::Duration* duration) {
  if (text != "inf") return ReadDurationText(text, duration, "s");
  *duration = absl::InfiniteDuration();
  return true;
}

// Reads for how long data is kept. That needs a unit, because hours that are taken for seconds would delete too much.
inline bool ReadRetentionFlag(const std::string& text, absl::Duration* duration) {
  return text == "inf" ? ReadDurationFlag(text, duration) : ReadDurationText(text, duration);
}

// Turns "2m" into "120" for a value that counts whole seconds. Other text stays as it is.
inline std::string AsWholeSeconds(const std::string& text) {
  const std::optional<int64_t> seconds = WholeUnitsOfText(text, absl::Seconds(1));
  return seconds.has_value() ? absl::StrCat(*seconds) : text;
}

// Parses a duration flag whose value lies between `least` and a day.
inline absl::StatusOr<absl::Duration> DurationFlag(const char* flag, const std::string& text, absl::Duration least) {
  absl::Duration duration;
  if (ReadDurationFlag(text, &duration) && duration >= least && duration <= absl::Hours(24)) {
    return duration;
  }
  return absl::InvalidArgumentError(
      absl::StrCat(flag, ": '", text, "' is not a duration from ", absl::FormatDuration(least), " to 24h, such as 5s"));
}

}  // namespace keel::ctl
