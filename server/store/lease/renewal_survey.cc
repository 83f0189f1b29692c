#include "server/store/lease/renewal_survey.h"

#include <algorithm>

#include "raft/quorum.h"
#include "server/store/lease/renewal_memory.h"

namespace keel::server {

void RenewalSurvey::Add(raft::MemberId member, const peer::RecallRenewalsResponse& response, absl::Time now) {
  // The horizon is the time since which a leader recorded all renewals. It is valid only from the previous term,
  // because a leader in between may have recorded nothing. It must also be from the current membership, so that the
  // quorums overlap.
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
    // Keeps the earliest time at which a member applied the grant. The client's request cannot be later than that.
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
  // The survey knows nothing of a lease that was granted after it began.
  if (lease.grant_index > leader_.applied.value()) return absl::InfiniteFuture();
  // Uses the quorum whose latest renewal is oldest. Any quorum is safe, because each includes a member that recorded
  // the last acknowledged renewal.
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
