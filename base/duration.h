#pragma once

// The one parser of durations in flags, files and requests.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "base/string_view.h"

namespace keel {

// Parses a finite duration as Go writes it, such as "300ms" or "1h30m". Only zero needs no unit, unless `bare_unit`
// names one, such as "s", for a number alone.
inline std::optional<absl::Duration> DurationOfText(std::string_view text, std::string_view bare_unit = "") {
  // Both the micro sign and the Greek letter mu are accepted.
  std::string ascii = absl::StrReplaceAll(ToAbsl(text), {{"\u00b5s", "us"}, {"\u03bcs", "us"}});
  if (ascii.find_first_not_of("+-.0123456789") == std::string::npos) ascii += bare_unit;
  absl::Duration duration;
  if (!absl::ParseDuration(ascii, &duration) || absl::AbsDuration(duration) == absl::InfiniteDuration()) {
    return std::nullopt;
  }
  return duration;
}

// Does the same, and leaves `duration` unchanged if it returns false.
inline bool ReadDurationText(std::string_view text, absl::Duration* duration, std::string_view bare_unit = "") {
  const std::optional<absl::Duration> parsed = DurationOfText(text, bare_unit);
  *duration = parsed.value_or(*duration);
  return parsed.has_value();
}

// Parses a duration with a unit for a setting that counts in `unit`. Returns nullopt unless the count is whole.
inline std::optional<int64_t> WholeUnitsOfText(std::string_view text, absl::Duration unit) {
  absl::Duration rest;
  if (!ReadDurationText(text, &rest)) return std::nullopt;
  const int64_t count = absl::IDivDuration(rest, unit, &rest);
  return rest == absl::ZeroDuration() ? std::optional(count) : std::nullopt;
}

}  // namespace keel
