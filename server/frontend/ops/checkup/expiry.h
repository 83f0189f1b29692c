#pragma once

// Describes when certificates expire, for `doctor` and `cert show`.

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

// Returns the whole days until `not_after`, negative once it has passed.
int64_t DaysLeft(absl::Time not_after, absl::Time now);
// Formats the date in UTC, as in "2027-12-22".
std::string DayText(absl::Time time);
// Returns a text such as "expires on 2027-01-04, in 12 days" or "expired on 2026-12-20, 2 days ago".
std::string ExpiryText(absl::Time not_after, absl::Time now);

}  // namespace keel
