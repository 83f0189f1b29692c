#include "server/upkeep/archive/retry.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace keel::server::archive {

Retry::Retry(std::string step, absl::Duration pause_max) : step_(std::move(step)), pause_max_(pause_max) {}

void Retry::Record(const absl::Status& result, absl::Time now) {
  if (result.ok()) {
    if (is_failing()) KEEL_LOG_INFO("archiving works again", {{"step", step_}, {"failed-attempts", in_series_.load()}});
    in_series_ = 0;
    return;
  }
  pause_ = is_failing() ? std::min(2 * pause_, pause_max_) : pause_max_ / 64;
  next_ = now + pause_;
  if (++in_series_ == 1 || now - logged_ >= absl::Minutes(1)) {
    logged_ = now;
    KEEL_LOG_WARN("archiving failed and is tried again",
                  {{"step", step_}, {"attempt", in_series_.load()}, {"error", std::string(result.message())}});
  }
  ++failures_;
}

}  // namespace keel::server::archive
