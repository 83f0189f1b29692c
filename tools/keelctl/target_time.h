#pragma once

#include <optional>
#include <string>

#include "absl/time/time.h"

namespace keel::ctl {

// Parses a time, which must name its zone. Otherwise members in different zones would restore different states.
inline std::optional<absl::Time> ParseTargetTime(std::string text) {
  if (text.ends_with(" UTC")) text.replace(text.size() - 4, 4, "Z");
  absl::Time time;
  for (const char* format : {"%Y-%m-%d%ET%H:%M:%E*S %Ez", "%Y-%m-%d %H:%M:%E*S %Ez", "@%s"}) {
    if (!absl::ParseTime(format, text, &time, nullptr)) continue;
    if (time != absl::InfinitePast() && time != absl::InfiniteFuture()) return time;
  }
  return std::nullopt;
}

}  // namespace keel::ctl
