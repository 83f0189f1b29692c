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

bool HasOtherClusterId(const joining::Standing& other, const joining::Standing& own) {
  return other.cluster_id() != 0 && other.cluster_id() != own.cluster_id();
}

bool HoldsUnusedRestore(const Situation& now) {
  return now.flags.names_peers && (IsFreshRestore(now.own) || (AwaitsAdmission(now.own) && IsOnlyVoter(now.own)));
}

// Returns true if `other` belongs to another cluster than the one to which `restored` is to belong. That has the same
// id if the restore had the same flags, but has no seat for the restored directory.
bool HasFormerData(const joining::Standing& other, const joining::Standing& restored) {
  if (other.cluster_id() != restored.cluster_id()) return other.cluster_id() != 0;
  return HasState(other) && absl::c_none_of(other.members(), [&restored](const auto& listed) {
           return listed.id() == restored.member_id() &&
                  (listed.directory_id() == 0 || listed.directory_id() == restored.directory_id());
         });
}

// Returns the id of the cluster that serves in the place of the member's, or zero.
uint64_t ServingCluster(const Situation& now, const Survey& survey) {
  const uint64_t foreign = ForeignCluster(now.own, survey);
  // The addresses in an old --initial-cluster may have passed to another cluster, which then has no seat here.
  const auto has_this_seat = [&](const joining::Standing& other) {
    return other.cluster_id() == foreign && absl::c_any_of(other.members(), [&now](const auto& listed) {
             return IsAt(listed, now.own) && listed.name() == now.own.name();
           });
  };
  return now.flags.joins || (IsOnlyVoter(now.own) && absl::c_any_of(survey.answers, has_this_seat)) ? foreign : 0;
}

std::string TokenAgainstOtherCluster(const Situation& now) {
  return LossTokenOf(now.own, absl::StrCat("foreign/", now.record.outages()));
}

std::optional<std::string> AskForToken(const Situation& now) {
  const std::string token = TokenAgainstOtherCluster(now);
  if (now.flags.Accept(token)) return std::nullopt;
  return absl::StrCat(
      "another cluster has served in the place of this one, and is away now; to keep that one, start its members and "
      "give ",
      now.own.name(), " an empty directory. To go on without its writes, ",
      now.own.recover_file().empty() ? "restart this member with --recover=" : "let its --recover-file hold ",
      WithExpiry(token, now.time));
}

std::string OtherClusterText(const Situation& now, uint64_t cluster_id) {
  return absl::StrFormat(
      "the data directory belongs to cluster %x, but %s %x; mount this member's own volume or an empty one, or %s. To "
      "keep this directory's cluster instead, stop the others: only this one may hold its writes",
      now.own.cluster_id(),
      now.flags.joins ? "--join leads only to cluster" : "this name and address are listed in cluster", cluster_id,
      now.flags.joins ? "correct --join" : "remove the member there");
}

// The member would otherwise take the other cluster's clients at that one's next election or outage. A volume that has
// only been at the wrong host serves again at home.
std::optional<std::string> WhyStayStopped(const Situation& now, const Survey& survey) {
  if (now.record.stopped_at().empty() || now.record.stopped_at() != now.flags.place) return std::nullopt;
  if (ForeignCluster(now.own, survey) != 0) return std::nullopt;  // It has given up its seat here.
  const bool is_alone = Fellows(now.own, survey).all().size() == 1;
  for (const joining::Standing& other : survey.answers) {
    if (is_alone && HasOtherClusterId(other, now.own) &&
        absl::c_find_first_of(other.peer_urls(), now.record.stopped_for()) != other.peer_urls().end())
      return OtherClusterText(now, other.cluster_id());
  }
  return IsOnlyVoter(now.own) ? AskForToken(now) : std::nullopt;
}

std::optional<std::string> WhyNotBeginRestore(const Situation& now, const Survey& survey) {
  // The founding decides beside a member that has the same cluster id.
  const auto is_admitted = [&now](const joining::Standing& other) {
    return other.cluster_id() == now.own.cluster_id() && !AwaitsAdmission(other);
  };
  if (!now.own.waits() || absl::c_any_of(survey.answers, is_admitted)) return std::nullopt;
  if (const joining::Standing* const holder = HolderOfOtherData(now.own, survey); holder != nullptr) {
    return absl::StrCat("this member has been restored, but the one at ", absl::StrJoin(holder->peer_urls(), ","),
                        " has other data, and may hold later writes; choose the data to keep, and stop the members "
                        "that lack it (docs/outage.md, step 4)");
  }
  if (!survey.barred.empty()) {
    return absl::StrCat("this member has been restored, but one with later writes may run at ", survey.barred.front(),
                        ", where TLS fails; give all members the same join secret or authority, or stop that one");
  }
  if (!HasSilentPeer(survey)) return std::nullopt;
  if (now.record.has_met_former_leader()) return AskForToken(now);
  if (now.record.has_met_former_data() && now.waited - now.other_data_at < kTimeoutsForRestart) return kMayBeRestarting;
  // The others may have been restored alone too, and be starting.
  if (IsOnlyVoter(now.own) && now.waited < 1)
    return "looking for members with other data before serving the restored one";
  return std::nullopt;
}

}  // namespace

const joining::Standing* HolderOfOtherData(const joining::Standing& own, const Survey& survey) {
  const auto holder =
      absl::c_find_if(survey.answers, [&own](const joining::Standing& other) { return HasOtherClusterId(other, own); });
  return holder != survey.answers.end() ? &*holder : nullptr;
}

std::optional<std::string> WhyWaitForOtherCluster(const Situation& now, const Survey& survey) {
  if (HoldsUnusedRestore(now)) return WhyNotBeginRestore(now, survey);
  if (const uint64_t serving = ServingCluster(now, survey); serving != 0) return OtherClusterText(now, serving);
  return WhyStayStopped(now, survey);
}

void RememberOtherCluster(const Situation& now, const Survey& survey, joining::Record* record) {
  if (HoldsUnusedRestore(now)) {
    for (const joining::Standing& other : survey.answers) {
      if (!HasFormerData(other, now.own)) continue;
      record->set_has_met_former_data(true);
      if (other.has_leader()) record->set_has_met_former_leader(true);
      if (other.has_leader() && now.flags.Accept(TokenAgainstOtherCluster(now))) EndOutage(record);
    }
    return;
  }
  if (!HasState(now.own) || ServingCluster(now, survey) == 0) return;
  if (now.flags.Accept(TokenAgainstOtherCluster(now))) EndOutage(record);
  record->set_stopped_at(now.flags.place);
  RememberPeers(survey, record);
}

void RememberPeers(const Survey& survey, joining::Record* record) {
  record->clear_stopped_for();
  for (const joining::Standing& other : survey.answers) record->mutable_stopped_for()->MergeFrom(other.peer_urls());
}

}  // namespace keel::server
