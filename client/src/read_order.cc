#include "client/src/read_order.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "base/random.h"

namespace keel::client {
namespace {

// An endpoint counts as equally near if its round-trip time is at most 1.5 * the shortest + this margin.
constexpr absl::Duration kRoundTripNoise = absl::Milliseconds(2);

}  // namespace

bool ReadOrder::Note(const std::string& endpoint, const absl::StatusOr<StatusResponse>& status, absl::Duration took) {
  // Drops an endpoint that cannot serve reads now. A member that reports revision 0 is still starting.
  if (!status.ok() || status->is_learner || status->leader == 0 || status->header.revision == 0) {
    known_.erase(endpoint);
    return false;
  }
  Known& known = known_.try_emplace(endpoint, Known{.round_trip = took}).first->second;
  // The round-trip estimate falls at once but rises slowly, because one slow answer says little about distance.
  known.round_trip = std::min(took, 1.5 * known.round_trip + absl::Microseconds(1));
  const bool is_elsewhere = !zone_.empty() && status->zone != zone_;
  const bool is_other_kind = read_from_ == ReadFrom::kObservers && !status->is_observer;
  known.tier = (is_elsewhere ? 2 : 0) + (is_other_kind ? 1 : 0);
  return known.tier == 0;
}

void ReadOrder::KeepOnly(const std::vector<std::string>& endpoints) {
  std::erase_if(known_,
                [&](const auto& known) { return std::ranges::find(endpoints, known.first) == endpoints.end(); });
}

std::vector<std::string> ReadOrder::Endpoints() const {
  std::vector<std::tuple<int, absl::Duration, uint64_t, std::string>> ranked;
  for (const auto& [endpoint, known] : known_) {
    absl::Duration nearest = known.round_trip;
    for (const auto& [name, other] : known_) {
      if (other.tier == known.tier) nearest = std::min(nearest, other.round_trip);
    }
    const bool is_near = known.round_trip <= 1.5 * nearest + kRoundTripNoise;
    ranked.emplace_back(known.tier, is_near ? nearest : known.round_trip,
                        Random(seed_ ^ std::hash<std::string>()(endpoint)).Next(), endpoint);
  }
  std::ranges::sort(ranked);
  std::vector<std::string> endpoints;
  endpoints.reserve(ranked.size());
  for (auto& rank : ranked) endpoints.push_back(std::move(std::get<std::string>(rank)));
  return endpoints;
}

}  // namespace keel::client
