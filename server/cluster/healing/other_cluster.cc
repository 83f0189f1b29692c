#include "server/cluster/healing/other_cluster.h"

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "server/cluster/founding/founder.h"
#include "server/cluster/healing/token_expiry.h"

namespace keel::server {
namespace {

bool HasSilentPeer(const Survey& survey) { return !survey.silent.empty() || !survey.errors.empty(); }

// Returns true if the member would found a restored cluster, alone or with others.
bool BeginsRestore(const Situation& now, const Survey& survey) {
  return now.flags.names_peers && now.own.waits() &&
         (IsFreshRestore(now.own) || (AwaitsAdmission(now.own) && IsOnlyVoter(now.own))) &&
         absl::c_all_of(Fellows(now.own, survey).all(), [](const auto* each) { return AwaitsAdmission(*each); });
}

// Returns the id of the cluster that serves in the place of the member's, or zero.
uint64_t ServingCluster(const Situation& now, const Survey& survey) {
  const bool begins_restore = BeginsRestore(now, survey);
  const uint64_t foreign = ForeignCluster(now.own, survey);
  for (const joining::Standing& other : survey.answers) {
    if (!other.has_leader() || other.cluster_id() == now.own.cluster_id()) continue;
    // The addresses in an old --initial-cluster may have passed to another cluster, which then does not list this one.
    const bool has_this_seat =
        now.flags.names_peers && IsOnlyVoter(now.own) &&
        absl::c_any_of(other.members(), [&now](const auto& listed) { return IsAt(listed, now.own); });
    if (begins_restore || (other.cluster_id() == foreign && (now.flags.joins || has_this_seat)))
      return other.cluster_id();
  }
  return 0;
}

std::string TokenAgainstOtherCluster(const Situation& now) {
  return LossTokenOf(now.own, absl::StrCat("foreign/", now.record.outages()));
}

std::string OtherClusterText(const Situation& now, uint64_t cluster_id) {
  return absl::StrFormat(
      "the data directory belongs to cluster %1$x, but %2$s leads only to cluster %3$x; mount this member's own volume "
      "or an empty one, or correct %2$s. If the others are the ones on wrong volumes, stop them: only this one may "
      "hold its cluster's writes",
      now.own.cluster_id(), now.flags.joins ? "--join" : "--initial-cluster", cluster_id);
}

// The member would otherwise take the other cluster's clients at that one's next election or outage. A volume that has
// only been at the wrong host serves again at home.
std::optional<std::string> WhyStayStopped(const Situation& now, const Survey& survey) {
  if (now.record.stopped_at().empty() || now.record.stopped_at() != now.flags.place) return std::nullopt;
  const bool is_alone = Fellows(now.own, survey).all().size() == 1;
  for (const joining::Standing& other : survey.answers) {
    if (is_alone && other.cluster_id() != 0 && other.cluster_id() != now.own.cluster_id() &&
        absl::c_find_first_of(other.peer_urls(), now.record.stopped_for()) != other.peer_urls().end())
      return OtherClusterText(now, other.cluster_id());
  }
  const std::string token = TokenAgainstOtherCluster(now);
  const bool needs_token = BeginsRestore(now, survey) ? HasSilentPeer(survey) : IsOnlyVoter(now.own);
  if (!needs_token || now.flags.Accept(token)) return std::nullopt;
  return absl::StrCat(
      "another cluster has served in the place of this one, and is away now; to keep that one, start its members and "
      "give ",
      now.own.name(), " an empty directory. To go on without its writes, restart ", now.own.name(),
      " with --recover=", WithExpiry(token, now.time));
}

}  // namespace

const joining::Standing* HolderOfOtherData(const joining::Standing& own, const Survey& survey) {
  const auto holder = absl::c_find_if(survey.answers, [&own](const joining::Standing& other) {
    return other.cluster_id() != 0 && other.cluster_id() != own.cluster_id();
  });
  return holder != survey.answers.end() ? &*holder : nullptr;
}

std::optional<std::string> WhyWaitForOtherCluster(const Situation& now, const Survey& survey) {
  const bool begins_restore = BeginsRestore(now, survey);
  if (const joining::Standing* const holder = HolderOfOtherData(now.own, survey); begins_restore && holder != nullptr) {
    return absl::StrCat("this member has been restored, but the one at ", absl::StrJoin(holder->peer_urls(), ","),
                        " has other data, and may hold later writes; choose the data to keep, and stop the members "
                        "that lack it (docs/outage.md, step 4)");
  }
  if (const uint64_t serving = ServingCluster(now, survey); serving != 0) return OtherClusterText(now, serving);
  if (std::optional<std::string> why = WhyStayStopped(now, survey); why.has_value()) return why;
  if (!begins_restore || !HasSilentPeer(survey)) return std::nullopt;
  if (now.since_other_data.has_value() && *now.since_other_data < kTimeoutsForRestart) return kMayBeRestarting;
  // The others may have been restored alone too, and be starting.
  if (IsOnlyVoter(now.own) && now.waited < 1)
    return "looking for members with other data before serving the restored one";
  return std::nullopt;
}

void RememberOtherCluster(const Situation& now, const Survey& survey, joining::Record* record) {
  if (!HasState(now.own) || ServingCluster(now, survey) == 0) return;
  if (now.flags.Accept(TokenAgainstOtherCluster(now))) EndOutage(record);
  record->set_stopped_at(now.flags.place);
  record->clear_stopped_for();
  for (const joining::Standing& other : survey.answers) record->mutable_stopped_for()->MergeFrom(other.peer_urls());
}

}  // namespace keel::server
