#include "server/cluster/healing/rivals.h"

#include <algorithm>
#include "absl/algorithm/container.h"
#include "server/cluster/healing/known_urls.h"
#include "server/cluster/peer/ancestry.h"
#include "server/cluster/peer/marks.h"

namespace keel::server {
namespace {

bool Claims(const joining::Standing& lister, const joining::Standing& process) {
  return absl::c_any_of(lister.members(), [&process](const joining::Standing::Member& listed) {
    return !listed.is_unlisted() && IsAt(listed, process);
  });
}

bool ClaimsMemberOf(const joining::Standing& lister, const Fellows& side) {
  // The first member of a side to stop may be the only one that the rival lists.
  return absl::c_any_of(side.all(), [&lister](const auto* member) {
    return (!member->waits() || member->has_yielded()) && Claims(lister, *member);
  });
}

// Members that `rival` has removed were once on its side. If they remember a longer tenure than their last election,
// they may have been resumed from snapshots of their memory.
int64_t ServesSince(const Fellows& side, const joining::Standing& rival) {
  const auto is_removed = [&rival](const joining::Standing* member) {
    return member->founding_id() == rival.founding_id() && member->membership_index() < rival.membership_index() &&
           std::ranges::count(rival.members(), member->member_id(), &joining::Standing::Member::id) == 0;
  };
  int64_t since = TenureOf(side).since;
  if (!absl::c_all_of(side.all(), is_removed)) return since;
  for (const joining::Standing* const member : side.all()) {
    for (const joining::Ancestry::Term& term : member->ancestry().terms()) since = std::max(since, term.began_at());
  }
  return since;
}

// The other side may have removed that member before its recovery, without its knowledge. Without --join only the
// member itself remembers the recovery, so those that it has added since could not stop with it.
bool HasRecoveredFrom(const joining::Standing& member, const joining::Standing& other) {
  // Each of two recoveries from one founding was meant to replace the other side.
  const bool is_sibling = IsOnlyVoter(other) && member.has_recovery() && other.has_recovery() &&
                          member.recovery().founding_id() == other.recovery().founding_id();
  const auto& former = member.former_foundings();
  const bool shares_former = absl::c_find_first_of(former, other.former_foundings()) != former.end();
  return member.founding_id() != other.founding_id() &&
         (absl::c_linear_search(former, other.founding_id()) || shares_former ||
          (IsOnlyVoter(member) && (HasGivenUp(member, other) || is_sibling)));
}

// Returns true if the leader of `member` lacks a change of the membership that it has committed in its own term. Such a
// leader was resumed from a snapshot of its memory, so its side has not served for as long as it claims.
bool HasForgetfulLeader(const joining::Standing& member, const joining::Standing& other) {
  const joining::Ancestry::Term* const changed = FindTermAt(other.ancestry(), other.membership_index());
  return member.has_leader() && member.membership_index() < other.membership_index() && changed != nullptr &&
         changed->term() == member.last_term() && changed->leader_process() != 0 &&
         changed->leader_process() == LeaderOf(member.ancestry(), member.last_term());
}

// One process can commit two entries under one id only if it was resumed. Returns true if one has, and has led the side
// of `member` for longer than that of `other`, so that it was resumed there.
bool HasHadResumedLeader(const joining::Standing& member, const joining::Standing& other) {
  const std::optional<uint64_t> fork = FindFork(member.ancestry().marks(), other.ancestry().marks());
  if (!fork.has_value()) return false;
  const joining::Ancestry::Term* const ours = FindTermAt(member.ancestry(), *fork);
  const joining::Ancestry::Term* const theirs = FindTermAt(other.ancestry(), *fork);
  if (ours == nullptr || theirs == nullptr || ours->term() != theirs->term() || ours->leader_process() == 0 ||
      ours->leader_process() != theirs->leader_process())
    return false;
  const absl::Time began = absl::FromUnixMicros(std::max(ours->began_at(), theirs->began_at()));
  return FirstElectionAfter(member.ancestry(), began) > FirstElectionAfter(other.ancestry(), began);
}

}  // namespace

Tenure TenureOf(const Fellows& side) {
  if (side.Newest(&joining::Standing::owes_rollback) != nullptr) return {};
  Tenure tenure{.rollback_index =
                    std::ranges::max(side.all(), {}, &joining::Standing::rollback_index)->rollback_index()};
  for (const joining::Standing* const member : side.all()) {
    if (member->serves_since() != 0 && member->rollback_index() == tenure.rollback_index)
      tenure.since = std::min(tenure.since, member->serves_since());
  }
  return tenure;
}

bool HasFoundedAgain(const joining::Standing& founder, const joining::Standing& lister) {
  const auto is_former_self = [&founder](const joining::Standing::Member& listed) {
    return listed.id() == founder.member_id() && listed.directory_id() != 0 &&
           listed.directory_id() != founder.directory_id();
  };
  if (founder.founding_id() == lister.founding_id() || founder.has_recovery() || founder.owes_rollback() ||
      founder.rollback_index() != 0 || absl::c_none_of(lister.members(), is_former_self))
    return false;
  if (IsOnlyVoter(founder)) return lister.voters_size() > 2;
  const auto has_left = [](const joining::Standing& one, const joining::Standing& other) {
    const std::set<std::string> former = FormerUrls(one);
    return absl::c_any_of(other.peer_urls(), [&former](const std::string& url) { return former.contains(url); });
  };
  const auto has_not_started = [](const joining::Standing::Member& listed) { return listed.directory_id() == 0; };
  return has_left(lister, founder) && !has_left(founder, lister) && absl::c_any_of(founder.members(), has_not_started);
}

bool HasFalseTenure(const joining::Standing& member, const joining::Standing& other) {
  if (member.founding_id() != other.founding_id()) return HasFoundedAgain(member, other);
  return HasForgetfulLeader(member, other) || HasHadResumedLeader(member, other);
}

bool Compete(const joining::Standing& one, const joining::Standing& other) {
  const auto counts_on = [](const joining::Standing& lister, const joining::Standing& process) {
    // Two clusters with the same flags have the same member ids. So a shared id counts only if `process` runs an older
    // version, which does not tell whether it was recovered.
    const bool is_listed = IsOlderVersion(process) && absl::c_linear_search(lister.voters(), process.member_id());
    return is_listed || Claims(lister, process) || HasRecoveredFrom(lister, process);
  };
  const bool is_unknown = !HasState(one) || one.founding_id() == 0 || other.founding_id() == 0;
  return is_unknown || one.founding_id() == other.founding_id() || counts_on(one, other) || counts_on(other, one);
}

const joining::Standing* ElderRival(const joining::Standing& own, const Survey& survey) {
  const Fellows ours(own, survey);
  // A version before 0.4 does not tell since when it serves.
  if (absl::c_any_of(ours.all(), [](const auto* member) { return IsOlderVersion(*member) && !member->waits(); }))
    return nullptr;
  for (const joining::Standing& other : survey.answers) {
    if (!other.has_leader() || other.cluster_id() != own.cluster_id() || other.member_id() == own.member_id() ||
        absl::c_linear_search(ours.all(), &other))
      continue;
    const Fellows theirs(other, survey);
    // Sides that have removed each other's members are separate clusters, unless one was meant to replace the other.
    if (!ClaimsMemberOf(own, theirs) && !ClaimsMemberOf(other, ours) && !HasRecoveredFrom(own, other) &&
        !HasRecoveredFrom(other, own))
      continue;
    if (HasFalseTenure(other, own)) continue;
    if (HasFalseTenure(own, other)) return &other;
    // Both sides compare the same numbers, so wrong clocks can change which side yields, but cannot make both yield.
    if (ServesSince(theirs, own) < ServesSince(ours, other)) return &other;
  }
  return nullptr;
}

Survey WithoutClones(const joining::Standing& own, const Survey& survey) {
  Survey kept = survey;
  if (!own.waits() || own.has_yielded() || ElderRival(own, survey) != nullptr) return kept;
  const Fellows fellows(own, survey);
  for (const joining::Standing* const leader : fellows.all()) {
    if (!leader->leads() || !leader->outgoing_voters().empty() || !IsListedWhereItRuns(*leader, own)) continue;
    const auto votes = absl::c_count_if(fellows.all(), [leader](const joining::Standing* member) {
      return member->has_leader() && member->last_term() == leader->last_term() &&
             absl::c_linear_search(leader->voters(), member->member_id()) && IsListedWhereItRuns(*leader, *member);
    });
    const auto is_elsewhere = [&](const joining::Standing& other) {
      return other.cluster_id() == own.cluster_id() && !IsListedWhereItRuns(*leader, other) &&
             std::ranges::count(leader->members(), other.directory_id(), &joining::Standing::Member::directory_id) > 0;
    };
    // A member that has merely moved has no other leader, and no other entries.
    const auto is_clone = [&](const joining::Standing& other) {
      return &other != leader && is_elsewhere(other) &&
             (other.leads() || (other.has_leader() && MayHaveForked(leader->ancestry(), other.ancestry())));
    };
    if (2 * votes <= leader->voters_size() || absl::c_none_of(survey.answers, is_clone)) continue;
    std::erase_if(kept.answers, is_elsewhere);
    break;
  }
  return kept;
}

}  // namespace keel::server
