#include "server/store/lease/renewal_survey.h"

#include <algorithm>

#include "raft/quorum.h"
#include "server/store/lease/renewal_memory.h"

namespace keel::server {

void RenewalSurvey::Add(raft::MemberId member, const peer::RecallRenewalsResponse& response, absl::Time now) {
  // Any other horizon leaves room for a leader that recorded nothing, or for quorums that miss those of today.
  const peer::RenewalHorizon& horizon = response.horizon();
  if (horizon.term() == leader_.previous_term.value() &&
      horizon.membership_index() == leader_.membership_index.value()) {
    horizon_ = std::min(horizon_, TimeOfAge(horizon.age(), now));
  }
  Answer& answer = answers_[member];
  answer.since = TimeOfAge(response.memory_age(), now);
  for (const peer::RecallRenewalsResponse::Lease& lease : response.leases()) {
    if (lease.has_renewal_age()) answer.renewed[storage::LeaseId(lease.id())] = TimeOfAge(lease.renewal_age(), now);
    if (lease.grant_index() == 0) continue;
    // Every member applies a grant after the request, so the earliest time is a bound.
    absl::Time& granted = granted_.try_emplace(lease.grant_index(), now).first->second;
    granted = std::min(granted, TimeOfAge(lease.grant_age(), now));
  }
  if (member == leader_.id) state_loaded_ = std::max(state_loaded_, answer.since);
  last_answer_ = now;
}

bool RenewalSurvey::HasQuorum() const {
  return raft::QuorumValue(leader_.membership, [this](raft::MemberId id) -> uint64_t { return HasAnswered(id); }) > 0;
}

absl::Time RenewalSurvey::LastRequest(const storage::LeaseRecord& lease) const {
  if (lease.grant_index > leader_.applied.value()) return absl::InfiniteFuture();  // Granted during the survey.
  // Every quorum holds a member that recorded the last acknowledged renewal, so the quorum with the oldest news counts.
  const uint64_t age = raft::QuorumValue(leader_.membership, [&](raft::MemberId id) -> uint64_t {
    const auto answer = answers_.find(id);
    if (answer == answers_.end()) return 0;
    const auto renewed = answer->second.renewed.find(lease.id);
    return AgeOf(renewed == answer->second.renewed.end() ? answer->second.since : renewed->second, last_answer_);
  });
  if (age == 0) return absl::InfiniteFuture();
  const auto granted = granted_.find(lease.grant_index);
  return std::max(
      {TimeOfAge(age, last_answer_), horizon_, granted == granted_.end() ? state_loaded_ : granted->second});
}

}  // namespace keel::server
