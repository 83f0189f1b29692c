#pragma once

// How long certificates are still good, for `doctor` and `cert show` alike.

#include <cstdint>
#include <string>

#include "absl/time/time.h"

namespace keel {

// A certificate that the server showed.
struct Certificate {
  std::string subject;
  absl::Time expires;
};

inline constexpr absl::Duration kRenewSoon = absl::Hours(30 * 24);
inline constexpr absl::Duration kRenewNow = absl::Hours(3 * 24);

// Whole days; negative ones after the end.
int64_t DaysLeft(absl::Time not_after, absl::Time now);
// "2027-12-22", in UTC.
std::string DayText(absl::Time time);
// "expires on 2027-01-04, in 12 days", "expired on 2026-12-20, 2 days ago".
std::string ExpiryText(absl::Time not_after, absl::Time now);

}  // namespace keel
