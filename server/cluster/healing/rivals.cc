#include "server/cluster/healing/rivals.h"

#include <algorithm>
#include "absl/algorithm/container.h"
#include "server/cluster/healing/known_urls.h"
#include "server/cluster/peer/ancestry.h"
#include "server/cluster/peer/marks.h"

namespace keel::server {
namespace {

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
           FindListed(rival, *member) == nullptr;
  };
  int64_t since = TenureOf(side).since;
  if (!absl::c_all_of(side.all(), is_removed)) return since;
  for (const joining::Standing* const member : side.all()) {
    for (const joining::Ancestry::Term& term : member->ancestry().terms()) since = std::max(since, term.began_at());
  }
  return since;
}

// The other side may have removed that member before its recovery, without its knowledge. Without --join, version 0.3
// keeps a recovery only in the member's own record, so those that it has added since could not stop with it.
bool HasRecoveredFrom(const joining::Standing& member, const joining::Standing& other) {
  // Each of two recoveries from one founding was meant to replace the other side.
  const bool is_sibling = IsOnlyVoter(other) && member.has_recovery() && other.has_recovery() &&
                          member.recovery().founding_id() == other.recovery().founding_id();
  return member.founding_id() != other.founding_id() &&
         (absl::c_linear_search(member.former_foundings(), other.founding_id()) || ShareFormerFounding(member, other) ||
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

// An ancestry begins after the first state, so its first entry stands for all that is in that state.
uint64_t WithinAncestry(uint64_t index, const joining::Standing& member) {
  return member.ancestry().terms().empty() ? index : std::max(index, member.ancestry().terms(0).first_index());
}

// Returns true if `added` has joined after the last change of members that `older` has, and lists it where it runs.
bool HasGrownFrom(const joining::Standing& added, const joining::Standing& older) {
  return added.founding_id() == older.founding_id() && added.membership_index() > older.membership_index() &&
         FindListed(older, added) == nullptr && IsListedWhereItRuns(added, older) &&
         AgreeUpTo(WithinAncestry(older.membership_index(), older), older.ancestry(), added.ancestry());
}

joining::DoubtfulHeir AsHeir(const joining::Standing& member) {
  joining::DoubtfulHeir heir;
  heir.set_member_id(member.member_id());
  *heir.mutable_peer_urls() = member.peer_urls();
  *heir.mutable_recovery() = member.recovery();
  return heir;
}

// Returns true if `member` is alone, and was recovered from the log of `other`.
bool IsSingleHeirOf(const joining::Standing& member, const joining::Standing& other) {
  if (!IsOnlyVoter(member) || !HasGivenUp(member, other) || !HasReplaced(member, other)) return false;
  joining::Ancestry kept = member.ancestry();
  CutAncestry(member.recovery().last_index(), &kept);
  return !MayHaveForked(kept, other.ancestry());
}

}  // namespace

bool Claims(const joining::Standing& lister, const joining::Standing& process) {
  return absl::c_any_of(lister.members(), [&process](const joining::Standing::Member& listed) {
    return !listed.is_unlisted() && IsAt(listed, process);
  });
}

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
  const joining::Standing::Member* const seat = FindListed(lister, founder);
  const bool has_former_self =
      seat != nullptr && seat->directory_id() != 0 && seat->directory_id() != founder.directory_id();
  if (founder.founding_id() == lister.founding_id() || founder.has_recovery() || founder.owes_rollback() ||
      founder.rollback_index() != 0 || !has_former_self)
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

std::optional<joining::DoubtfulHeir> FindDoubtfulHeir(const joining::Standing& own, const Survey& survey) {
  const Fellows fellows(own, survey);
  std::optional<joining::DoubtfulHeir> heir;
  for (const joining::Standing& other : survey.answers) {
    if (other.cluster_id() != own.cluster_id()) continue;
    // After a crash the own state may be from before that member's admission.
    const auto has_moved = [&other](const joining::Standing& lister) { return IsListedElsewhere(lister, other); };
    const bool is_doubtful =
        (!IsListedWhereItRuns(own, other) && fellows.Newest(has_moved) != nullptr) || HasRemoved(own, AsHeir(other));
    if (is_doubtful && IsSingleHeirOf(other, own) && !HasSideYielded(other, survey)) {
      heir = AsHeir(other);
    } else if (other.caller_is_removed() || (other.has_leader() && !absl::c_linear_search(fellows.all(), &other))) {
      return std::nullopt;
    }
  }
  return heir;
}

bool IsVoid(const joining::DoubtfulHeir& heir, const Fellows& side) {
  const auto is_original = [&heir](const joining::Standing& each) {
    return each.member_id() == heir.member_id() && each.founding_id() == heir.recovery().founding_id() &&
           IsListedWhereItRuns(each, each) && each.last_index() >= heir.recovery().last_index();
  };
  const auto could_vote = [](joining::Standing each) {
    if (IsSupersededInDoubt(each)) each.clear_is_superseded();
    return CanVote(each);
  };
  const auto has_removed = [&heir](const joining::Standing& each) { return HasRemoved(each, heir); };
  return side.Newest(is_original) != nullptr || (side.Newest(has_removed) != nullptr && side.CanElect(could_vote));
}

bool HasVoidRecovery(const joining::Standing& member, const Fellows& side) {
  return side.Newest([&member](const auto& each) { return IsSingleHeirOf(member, each); }) != nullptr &&
         IsVoid(AsHeir(member), side);
}

bool HasNoWriteBeyond(const joining::Standing& member, const joining::Standing& other) {
  return member.written_index() != 0 &&
         AgreeUpTo(WithinAncestry(member.written_index(), member), member.ancestry(), other.ancestry());
}

bool IsIdleBehind(const Fellows& side, const Fellows& other) {
  const joining::Standing& member = *side.all().front();
  const joining::Standing* const holder = other.Newest(HasState);
  const int64_t since = TenureOf(side).since;
  if (holder == nullptr || since == Tenure::kNever) return false;
  // A token or a flag alone stops no majority that serves.
  if (holder->founding_id() != member.founding_id() && IsOnlyVoter(*holder)) return false;
  // A member that was killed early in a term may have the newest log, and yet not have saved when that term began.
  joining::Ancestry theirs = holder->ancestry();
  for (const joining::Standing* const each : other.all()) theirs = MergeAncestries(each->ancestry(), theirs);
  uint64_t earlier_index = 0;
  for (const joining::Ancestry::Term& term : theirs.terms()) {
    if (term.began_at() != 0 && term.began_at() < since) earlier_index = term.last_index();
  }
  const auto is_idle_behind = [&](const joining::Standing* each) {
    const auto agrees = [&](uint64_t index) { return AgreeUpTo(index, each->ancestry(), theirs); };
    const bool has_consent = each->rollback_index() != 0 && !each->rollback_is_unasked();
    if (each->waits()) return true;
    return HasNoWriteBeyond(*each, *holder) && WithinAncestry(each->written_index(), *each) < earlier_index &&
           !agrees(earlier_index) && (!has_consent || agrees(each->rollback_index()));
  };
  const auto is_linked = [&member](const joining::Standing* each) {
    return Claims(member, *each) || HasGrownFrom(*each, member);
  };
  return absl::c_all_of(side.all(), is_idle_behind) && absl::c_any_of(other.all(), is_linked);
}

const joining::Standing* ElderRival(const joining::Standing& own, const Survey& survey) {
  const Fellows ours(own, survey);
  // A version before 0.4 does not tell since when it serves.
  if (absl::c_any_of(ours.all(), [](const auto* member) { return IsOlderVersion(*member) && !member->waits(); }))
    return nullptr;
  for (const joining::Standing& other : survey.answers) {
    // A member and its copy are sides of their own only if each was recovered.
    const bool are_siblings = other.founding_id() != own.founding_id() && ShareFormerFounding(own, other);
    if (other.cluster_id() != own.cluster_id() || (other.member_id() == own.member_id() && !are_siblings) ||
        absl::c_linear_search(ours.all(), &other))
      continue;
    const Fellows theirs(other, survey);
    if (IsIdleBehind(ours, theirs) && theirs.CanElect(CanVote)) return &other;
    if (!other.has_leader() || (IsIdleBehind(theirs, ours) && ours.CanElect(CanVote))) continue;
    // Sides that have removed each other's members are separate clusters, unless one was meant to replace the other.
    if (!ClaimsMemberOf(own, theirs) && !ClaimsMemberOf(other, ours) && !HasRecoveredFrom(own, other) &&
        !HasRecoveredFrom(other, own))
      continue;
    if (HasFalseTenure(other, own) || HasVoidRecovery(other, ours)) continue;
    if (HasFalseTenure(own, other) || HasVoidRecovery(own, theirs)) return &other;
    // Both sides compare the same numbers, so wrong clocks can change which side yields, but cannot make both yield.
    if (ServesSince(theirs, own) < ServesSince(ours, other)) return &other;
  }
  return nullptr;
}

bool MayTellOfCallers(const joining::Standing& own, const joining::Request& request) {
  joining::Standing caller;
  caller.set_member_id(request.member_id());
  *caller.mutable_peer_urls() = request.peer_urls();
  return !own.waits() || !CanVote(own) || !IsListedElsewhere(own, caller);
}

Survey WithoutClones(const joining::Standing& own, const Survey& survey) {
  Survey kept = survey;
  const Fellows fellows(own, survey);
  std::erase_if(kept.answers, [&fellows](const joining::Standing& other) { return HasVoidRecovery(other, fellows); });
  if (!own.waits() || own.has_yielded() || ElderRival(own, survey) != nullptr) return kept;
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
