#include "server/upkeep/archive/time_search.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"

namespace keel::server::archive {

void TimeSearch::Add(const Origin& origin, std::span<const Moment> moments) {
  MemberSightings& member = members_[origin.directory_id];
  member.name = origin.member_name;
  const auto is_within = [this](absl::Time from, absl::Time until) { return from <= time_ && time_ < until; };
  for (size_t i = 1; i < moments.size(); ++i) {
    const Moment& before = moments[i - 1];
    const Moment& after = moments[i];
    const bool is_shown =
        is_within(before.time, after.time - after.clock_step) || is_within(before.time + after.clock_step, after.time);
    if (!is_shown && !is_within(before.time, after.time)) continue;
    const absl::Time confirmed = after.time - after.unconfirmed;
    (is_shown ? member.shown : member.skipped)[before.position.index] = {
        .position = before.position,
        .is_up_to_date = confirmed >= time_ - kUpToDate,
        .behind_from = after.unconfirmed < kNeverConfirmed ? confirmed : before.time,
        .behind_until = after.time};
  }
  if (moments.back().time == time_) {
    member.skipped[moments.back().position.index] = {.position = moments.back().position, .is_up_to_date = true};
  }
}

absl::StatusOr<std::optional<TimeSearch::Found>> TimeSearch::Result() const {
  std::vector<uint64_t> up_to_date;
  std::optional<Found> furthest;
  absl::Status ambiguous;
  for (const auto& [directory, member] : members_) {
    const Sightings& sightings = member.shown.empty() ? member.skipped : member.shown;
    if (sightings.empty()) continue;
    const Sighting& first = sightings.begin()->second;
    if (sightings.size() > 1) {
      ambiguous = absl::FailedPreconditionError(
          absl::StrCat("the clock of ", member.name, " was set back, so ", TimeText(time_),
                       " occurred more than once: first at revision ", first.position.revision, ", last at revision ",
                       sightings.rbegin()->second.position.revision, "; choose with --to-revision"));
    } else if (first.is_up_to_date) {
      up_to_date.push_back(first.position.index);
    } else if (!furthest.has_value() || first.position.index > furthest->index) {
      furthest = {.index = first.position.index,
                  .warning = absl::StrCat(member.name, " was down or behind its cluster from ",
                                          TimeText(first.behind_from), " to ", TimeText(first.behind_until),
                                          "; changes committed in that period may be missing, since the archive does "
                                          "not know their times")};
    }
  }
  if (!up_to_date.empty()) {
    std::sort(up_to_date.begin(), up_to_date.end());
    return std::optional(Found{.index = up_to_date[(up_to_date.size() - 1) / 2]});
  }
  if (!ambiguous.ok()) return ambiguous;
  return furthest;
}

}  // namespace keel::server::archive
