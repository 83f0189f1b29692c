#include "server/recipes/holders/lock_ages.h"

#include <algorithm>

namespace keel::server {
namespace {

constexpr absl::Duration kAgeSearchTimeMax = absl::Milliseconds(500);
constexpr int64_t kRivalsExaminedMax = 32;

}  // namespace

void LockAges::Fill(FoundPlace* place) const {
  const int64_t created = place->shown.created();
  *place->shown.mutable_requested() = AgeBetween(created, created);
  if (!place->shown.holds()) return;
  int64_t first = created;
  int64_t last = place->rivals.empty() || WaitedAt(*place, created) == false ? created : keys_.revision().value();
  for (int64_t from = first; from < last;) {
    const int64_t middle = from + (last - from) / 2;
    const std::optional<bool> waited = WaitedAt(*place, middle);
    if (waited == false) {
      last = middle;
    } else {
      from = middle + 1;
      if (waited.has_value()) first = from;
    }
  }
  *place->shown.mutable_acquired() = AgeBetween(first, last);
}

std::optional<bool> LockAges::WaitedAt(const FoundPlace& place, int64_t revision) const {
  if (clock_.Now() - now_ > kAgeSearchTimeMax) return std::nullopt;
  etcdserverpb::RangeRequest request;
  request.set_key(place.rivals);
  request.set_range_end(PrefixEnd(place.rivals));
  request.set_revision(revision);
  request.set_max_create_revision(place.shown.created() - 1);
  request.set_keys_only(true);
  request.set_limit(kRivalsExaminedMax);
  etcdserverpb::RangeResponse older;
  if (!keys_.Range(request, &older).ok()) return std::nullopt;
  for (const mvccpb::KeyValue& pair : older.kvs()) {
    if (place.is_rival(pair.key())) return true;
  }
  return older.more() ? std::nullopt : std::optional(false);
}

api::LockPlace::Age LockAges::AgeBetween(int64_t first, int64_t last) const {
  constexpr RevisionTimes::Interval kUnknown = {absl::InfinitePast(), absl::InfiniteFuture()};
  const auto seconds_since = [this](absl::Time time) { return absl::ToDoubleSeconds(now_ - std::min(time, now_)); };
  api::LockPlace::Age age;
  age.set_min(seconds_since(times_.Find(last).value_or(kUnknown).latest));
  const absl::Time earliest = times_.Find(first).value_or(kUnknown).earliest;
  if (earliest != absl::InfinitePast()) age.set_max(seconds_since(earliest));
  return age;
}

}  // namespace keel::server
