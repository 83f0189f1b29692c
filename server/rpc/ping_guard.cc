#include "server/rpc/ping_guard.h"

#include "base/bytes.h"

namespace keel::server {
namespace {

constexpr absl::Duration kIdleMinTime = absl::Hours(2);
constexpr int kStrikesMax = 2;
// A client is busy if its previous ping, or its last call, is this recent.
constexpr absl::Duration kRecentPing = absl::Seconds(1);
constexpr absl::Duration kRecentCall = absl::Seconds(3);

uint64_t PingNumber(const PingData& data) { return ReadBigEndian64(reinterpret_cast<const char*>(data.data())); }

}  // namespace

std::optional<DelayedPingAck::Delays> PingGuard::ProbeDelays(const PingData& data, absl::Time now) const {
  if (data == DelayedPingAck::kGoProbe) {
    return had_large_output_ ? DelayedPingAck::kGoDelays : DelayedPingAck::kGoSmallOutputDelays;
  }
  if (!sent_ || count_ == 0) return std::nullopt;
  // gRPC 1.51 numbers its pings. A proxy passes the user agent on, but has its own pings and timeouts.
  if (now - slow_acks_allowed_at_ < kRecentCall && PingNumber(data) == count_) return DelayedPingAck::kSlowDelays;
  if (now - last_ < kRecentPing) return DelayedPingAck::kUsualDelays;
  return std::nullopt;
}

bool PingGuard::OnPing(absl::Time now, bool has_calls) {
  ++count_;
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
