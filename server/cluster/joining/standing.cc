#include "server/cluster/joining/standing.h"

#include <algorithm>
#include <tuple>
#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/crc32c.h"

namespace keel::server {
namespace {

// An ordinary election gets this many election timeouts before --recover takes effect.
constexpr double kTimeoutsBeforeRecovery = 3;
// A new member gives its id up if its directory is not admitted within this many election timeouts.
constexpr double kTimeoutsForAdmission = 20;

bool SharesFounding(const joining::Standing& own, const joining::Standing& other) {
  return other.cluster_id() == own.cluster_id() && (own.founding_id() == 0 || other.founding_id() == own.founding_id());
}

// Returns true if a recovery has replaced the founding of `member`, and the recovered cluster has a leader.
bool IsSuperseded(const joining::Standing& member, const JoinSurvey& survey) {
  return std::ranges::any_of(survey.answers, [&](const joining::Standing& other) {
    return other.has_leader() && absl::c_linear_search(other.former_foundings(), member.founding_id());
  });
}

// The token loses its effect with the next leader or recovery.
std::string RecoveryToken(const joining::Standing& own) {
  return absl::StrFormat("%x-%08x", own.member_id(), Crc32c(absl::StrCat(own.founding_id(), "/", own.last_term())));
}

}  // namespace

joining::Standing StandingOf(const RunningMember& member) {
  joining::Standing standing;
  standing.set_cluster_id(member.cluster_id);
  standing.set_member_id(member.raft.id.value());
  standing.set_founding_id(member.founding_id);
  *standing.mutable_former_foundings() = member.layout.former_foundings();
  standing.set_has_leader(member.raft.leader != raft::kNobody);
  standing.set_leads(member.raft.role == raft::Role::kLeader);
  standing.set_caller_is_removed(member.caller_is_removed);
  standing.set_membership_index(member.membership_index);
  standing.set_last_term(member.raft.last.term.value());
  standing.set_last_index(member.raft.last.index.value());
  for (const storage::MemberRecord& record : member.members) {
    joining::Standing::Member* const listed = standing.add_members();
    listed->set_id(record.id);
    listed->mutable_peer_urls()->Add(record.peer_urls.begin(), record.peer_urls.end());
  }
  // A recovery commits the whole log, so a member whose log removes it cannot recover.
  if (!member.is_damaged && member.raft.membership.Contains(member.raft.id))
    standing.set_recovery_token(RecoveryToken(standing));
  return standing;
}

bool HasLeaderElsewhere(const joining::Standing& own, const JoinSurvey& survey) {
  return std::ranges::any_of(survey.answers, [&](const joining::Standing& other) {
    return other.has_leader() && other.cluster_id() == own.cluster_id();
  });
}

const joining::Standing* NewestLog(const joining::Standing& own, const JoinSurvey& survey) {
  const auto rank = [](const joining::Standing& member) {
    return std::tuple(member.former_foundings_size(), member.last_term(), member.last_index(), member.member_id());
  };
  const joining::Standing* newest = own.recovery_token().empty() ? nullptr : &own;
  for (const joining::Standing& other : survey.answers) {
    if (other.cluster_id() != own.cluster_id() || other.recovery_token().empty()) continue;
    if (newest == nullptr || rank(other) > rank(*newest)) newest = &other;
  }
  return newest;
}

StandingVerdict JudgeStanding(const joining::Standing& own, const JoinSurvey& survey, double leaderless,
                              const std::string& token) {
  using Kind = StandingVerdict::Kind;
  const auto answering = [&](uint64_t cluster_id) {
    return std::ranges::count(survey.answers, cluster_id, &joining::Standing::cluster_id);
  };
  for (const joining::Standing& other : survey.answers) {
    // A single foreign member proves nothing, because it may be the one with the wrong volume.
    if (answering(own.cluster_id()) > 0 || !other.has_leader() || answering(other.cluster_id()) < 2) continue;
    return {Kind::kForeign,
            absl::StrFormat("the data directory belongs to cluster %x, but --join leads only to cluster %x; mount this "
                            "member's own volume or an empty one, or correct --join",
                            own.cluster_id(), other.cluster_id())};
  }
  if (own.has_leader()) return {};
  if (IsSuperseded(own, survey)) return {Kind::kRejoin, "the cluster has been recovered from another member"};
  for (const joining::Standing& other : survey.answers) {
    if (other.caller_is_removed() && SharesFounding(own, other)) return {Kind::kRejoin, "the member has been removed"};
  }
  if (own.founding_id() == 0 && own.last_index() == 0 && leaderless >= kTimeoutsForAdmission) {
    return {Kind::kRejoin, "the cluster has not admitted the new data directory"};
  }
  if (!token.empty() && token == own.recovery_token() && leaderless >= kTimeoutsBeforeRecovery &&
      !HasLeaderElsewhere(own, survey)) {
    return {Kind::kRecover, "--recover names this member"};
  }
  return {};
}

}  // namespace keel::server
