#include "server/cluster/healing/rivals.h"

#include <algorithm>
#include <limits>
#include "absl/algorithm/container.h"

namespace keel::server {
namespace {

// Both sides compare the same numbers, so wrong clocks can change which side yields, but cannot make both yield.
int64_t BeginOfService(const Fellows& side) {
  int64_t begin = std::numeric_limits<int64_t>::max();
  if (side.Newest(&joining::Standing::owes_rollback) != nullptr) return begin;
  const uint64_t rollback = std::ranges::max(side.all(), {}, &joining::Standing::rollback_index)->rollback_index();
  for (const joining::Standing* const member : side.all()) {
    if (member->serves_since() != 0 && member->rollback_index() == rollback)
      begin = std::min(begin, member->serves_since());
  }
  return begin;
}

bool ClaimsMemberOf(const joining::Standing& lister, const Fellows& side) {
  return absl::c_any_of(lister.members(), [&side](const joining::Standing::Member& listed) {
    return absl::c_any_of(side.all(),
                          [&listed](const auto* member) { return !member->waits() && IsAt(listed, *member); });
  });
}

}  // namespace

const joining::Standing* ElderRival(const joining::Standing& own, const Survey& survey) {
  const Fellows ours(own, survey);
  // A version before 0.4 does not tell since when it serves.
  if (absl::c_any_of(ours.all(), [](const auto* member) { return member->directory_id() == 0 && !member->waits(); }))
    return nullptr;
  for (const joining::Standing& leader : survey.answers) {
    if (!leader.leads() || leader.cluster_id() != own.cluster_id() || leader.member_id() == own.member_id() ||
        absl::c_linear_search(ours.all(), &leader))
      continue;
    const Fellows theirs(leader, survey);
    // A leader that wakes from a pause may have no followers.
    if (!theirs.CanElect(&joining::Standing::has_leader)) continue;
    // Sides that have removed each other's members are separate clusters.
    if (!ClaimsMemberOf(own, theirs) && !ClaimsMemberOf(leader, ours)) continue;
    if (BeginOfService(theirs) < BeginOfService(ours)) return &leader;
  }
  return nullptr;
}

}  // namespace keel::server
