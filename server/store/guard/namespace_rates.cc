#include "server/store/guard/namespace_rates.h"

#include <algorithm>
#include <cmath>

#include "absl/container/inlined_vector.h"
#include "storage/state/namespace_errors.h"

namespace keel::server {
namespace {

using TouchedNamespaces = absl::InlinedVector<const storage::Namespace*, 4>;

// Returns the namespaces that the request touches, each once and in order. A range that extends beyond a namespace is
// not charged to it, so that one busy tenant cannot block requests that span several namespaces.
TouchedNamespaces NamespacesTouchedBy(const storage::NamespaceBook& book, const Needs& needs) {
  TouchedNamespaces spaces;
  for (const Needs::Keys& keys : needs.keys) {
    const storage::KeyInterval interval = storage::IntervalOf(keys.key, keys.range_end);
    const storage::Namespace* const space = book.Containing(interval.first);
    if (space == nullptr || interval.unbounded || (!interval.single && interval.end > space->keys().end)) continue;
    if (std::ranges::find(spaces, space) == spaces.end()) spaces.push_back(space);
  }
  return spaces;
}

}  // namespace

absl::Duration NamespaceRates::Rate::Wait(int64_t limit, absl::Time now) const {
  if (limit == 0) return absl::ZeroDuration();
  return std::max(full_at_, now) - now + absl::Seconds(1) / limit - absl::Seconds(1);
}

void NamespaceRates::Rate::Take(int64_t limit, absl::Time now) {
  Arrive(now);
  ++admitted_;
  if (limit != 0) full_at_ = std::max(full_at_, now) + absl::Seconds(1) / limit;
}

absl::Time NamespaceRates::Rate::Refuse(absl::Duration wait, absl::Time now) {
  Arrive(now);
  ++refused_;
  last_due_ = std::min(std::max(now + wait, last_due_ + kRefusalSpacing), now + kRefusalDelayMax);
  return last_due_;
}

void NamespaceRates::Rate::Arrive(absl::Time now) {
  if (const int64_t second = absl::ToUnixSeconds(now); second > second_) {
    in_second_before_ = second == second_ + 1 ? in_second_ : 0;
    in_second_ = 0;
    second_ = second;
  }
  ++in_second_;
}

int64_t NamespaceRates::Rate::LastSecond(absl::Time now) const {
  const double age = absl::ToDoubleSeconds(now - absl::FromUnixSeconds(second_));
  const auto share = [](int64_t count, double part) { return static_cast<double>(count) * std::clamp(part, 0.0, 1.0); };
  return std::llround(share(in_second_before_, 1 - age) + share(in_second_, 2 - age));
}

std::optional<NamespaceRates::Refusal> NamespaceRates::Admit(const storage::NamespaceBook& book, const Needs& needs,
                                                             absl::Time now) {
  const TouchedNamespaces spaces = NamespacesTouchedBy(book, needs);
  if (spaces.empty()) return std::nullopt;
  Rate Meter::* const kind = needs.creates_watch ? &Meter::watches : &Meter::requests;
  const auto limit_of = [&needs](const storage::Namespace* space) {
    return needs.creates_watch ? space->definition().watches_per_second() : space->definition().requests_per_second();
  };
  absl::MutexLock lock(&mu_);
  for (const storage::Namespace* space : spaces) {
    Rate& rate = MeterOf(book, space->prefix()).*kind;
    const absl::Duration wait = rate.Wait(limit_of(space), now);
    if (wait <= absl::ZeroDuration()) continue;
    const absl::Time due = rate.Refuse(wait, now);
    const auto limit = needs.creates_watch ? storage::NamespaceLimit::kWatches : storage::NamespaceLimit::kRequests;
    const int64_t excess = std::max<int64_t>(rate.LastSecond(now) - limit_of(space), 1);
    return Refusal{.status = storage::OverLimitError(*space, limit, excess), .due = due};
  }
  for (const storage::Namespace* space : spaces) (MeterOf(book, space->prefix()).*kind).Take(limit_of(space), now);
  return std::nullopt;
}

NamespaceRates::Meter& NamespaceRates::MeterOf(const storage::NamespaceBook& book, const std::string& prefix) {
  if (const auto found = meters_.find(prefix); found != meters_.end()) return found->second;
  if (meters_.size() >= storage::NamespaceBook::kNamespacesMax) {
    std::erase_if(meters_, [&book](const auto& meter) { return book.Find(meter.first) == nullptr; });
  }
  return meters_[prefix];
}

void NamespaceRates::CountAnswer(const absl::Status& answer, absl::Time now) {
  const std::optional<storage::ExceededLimit> exceeded = storage::ExceededLimitOf(answer);
  if (!exceeded.has_value()) return;
  absl::MutexLock lock(&mu_);
  const auto found = meters_.find(exceeded->prefix);
  // There is no meter yet, because the namespace was created after this request passed Admit().
  if (found == meters_.end()) return;
  Meter& meter = found->second;
  if (exceeded->limit == storage::NamespaceLimit::kHistory) ++meter.refused_for_history;
  const bool is_for_bytes = exceeded->limit == storage::NamespaceLimit::kBytes;
  if (!is_for_bytes && exceeded->limit != storage::NamespaceLimit::kKeys) return;
  ++(is_for_bytes ? meter.refused_for_bytes : meter.refused_for_keys);
  meter.refused_for = is_for_bytes ? "bytes" : "keys";
  meter.refused_at = now;
}

api::NamespaceTraffic NamespaceRates::TrafficOf(const std::string& prefix, absl::Time now) const {
  api::NamespaceTraffic traffic;
  absl::MutexLock lock(&mu_);
  const auto found = meters_.find(prefix);
  if (found == meters_.end()) return traffic;
  const Meter& meter = found->second;
  traffic.set_requests(meter.requests.admitted());
  traffic.set_watches(meter.watches.admitted());
  traffic.set_requests_last_second(meter.requests.LastSecond(now));
  traffic.set_watches_last_second(meter.watches.LastSecond(now));
  traffic.set_refused_for_bytes(meter.refused_for_bytes);
  traffic.set_refused_for_keys(meter.refused_for_keys);
  traffic.set_refused_for_history(meter.refused_for_history);
  if (now - meter.refused_at < absl::Minutes(1)) traffic.set_refusing(meter.refused_for);
  traffic.set_refused_requests(meter.requests.refused());
  traffic.set_refused_watches(meter.watches.refused());
  return traffic;
}

}  // namespace keel::server
