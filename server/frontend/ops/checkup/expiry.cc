#include "server/frontend/ops/checkup/expiry.h"

#include <cstdlib>

#include "absl/strings/str_cat.h"

namespace keel {

int64_t DaysLeft(absl::Time not_after, absl::Time now) {
  return absl::ToInt64Hours(absl::Floor(not_after - now, absl::Hours(24))) / 24;
}

std::string DayText(absl::Time time) { return absl::FormatTime("%Y-%m-%d", time, absl::UTCTimeZone()); }

std::string ExpiryText(absl::Time not_after, absl::Time now) {
  const bool is_over = not_after <= now;
  const int64_t days = is_over ? DaysLeft(now, not_after) : DaysLeft(not_after, now);
  const std::string span = days == 0 ? "less than a day" : absl::StrCat(days, days == 1 ? " day" : " days");
  return is_over ? absl::StrCat("expired on ", DayText(not_after), ", ", span, " ago")
                 : absl::StrCat("expires on ", DayText(not_after), ", in ", span);
}

}  // namespace keel
