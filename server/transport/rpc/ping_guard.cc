#include "server/transport/rpc/ping_guard.h"

#include "base/bytes.h"

namespace keel::server {
namespace {

constexpr absl::Duration kIdleMinTime = absl::Hours(2);
constexpr int kStrikesMax = 2;

}  // namespace

bool PingGuard::OnPing(absl::Time now, bool has_calls) {
  const absl::Time earliest = last_ + (has_calls ? min_time_ : kIdleMinTime);
  last_ = now;
  if (sent_) {
    sent_ = false;
    strikes_ = 0;
    return true;
  }
  if (now < earliest) ++strikes_;
  return strikes_ <= kStrikesMax;
}

}  // namespace keel::server
