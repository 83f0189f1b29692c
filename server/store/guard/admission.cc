#include "server/store/guard/admission.h"

#include <string_view>
#include <utility>

#include "base/errors.h"
#include "base/utf8.h"
#include "server/store/apply/migration_state.h"
#include "server/store/apply/request_check.h"
#include "server/store/space_alarm.h"

namespace keel::server {
namespace {

constexpr int kTimeoutsForState = 3;

}  // namespace

Admission::Admission(const Member* member, absl::Duration election_timeout)
    : member_(member),
      election_timeout_(election_timeout),
      started_(member->clock->Now()),
      leader_seen_nanos_(absl::ToUnixNanos(started_)) {}

absl::Status Admission::Admit(const Caller& caller, CallClass call_class) const {
  if (stopped_.load(std::memory_order_acquire)) return errors::kStopped();
  // One that joins has nothing to serve at all until the state comes. By this text clients turn to another member.
  const bool joining = joining_.load(std::memory_order_relaxed);
  if (joining && !member_->state->bootstrapped()) {
    // Clients end a watch for good unless it fails as unavailable.
    return call_class == CallClass::kStream ? errors::kNotStarted() : errors::kNotForLearners();
  }
  // Looked at again before it is refused: since the last look it may have been promoted, or what it joined told it that
  // it has no vote.
  const bool may_be_learner = joining || learner_.load(std::memory_order_relaxed);
  // A voter that replays its log may pass the time in which it was a learner.
  if (call_class != CallClass::kLearnersToo && may_be_learner && member_->IsLearner() &&
      !member_->node->status().core.membership.IsVoter(raft::MemberId(member_->member_id)))
    return errors::kNotForLearners();
  if (!IsUtf8(caller.client_api_version)) return errors::kBadClientVersion();
  if (caller.requires_leader && IsLeaderless()) {
    return errors::kNoLeader();
  }
  // A stream that fails as unavailable is opened anew, on another member.
  if (call_class != CallClass::kLearnersToo && spared_.load(std::memory_order_relaxed)) {
    return call_class == CallClass::kStream ? errors::kNoLeader() : errors::kNotForLearners();
  }
  return call_class == CallClass::kStream && IsClosed() ? MigratingError() : absl::OkStatus();
}

bool Admission::ExpectsState() const {
  return joining_.load(std::memory_order_relaxed) && !stopped_.load(std::memory_order_acquire) &&
         !member_->state->bootstrapped() && member_->clock->Now() < started_ + kTimeoutsForState * election_timeout_;
}

bool Admission::IsClosed() const {
  return may_be_closed_.load(std::memory_order_relaxed) && IsMigrating(MigrationOf(*member_->state));
}

absl::Status Admission::AdmitBytes(int64_t cost) {
  if (cost == 0 || member_->limits.quota_bytes <= 0) return absl::OkStatus();
  // What is in use here is the past's; apply knows better.
  if (!member_->HasCaughtUp()) return absl::OkStatus();
  const int64_t quota = member_->limits.quota_bytes;
  const int64_t estimate = bytes_estimate_.fetch_add(cost, std::memory_order_relaxed);
  if (!QuotaExceeded(estimate, cost, quota)) return absl::OkStatus();
  const int64_t in_use = member_->state->sizes().in_use_bytes;
  bytes_estimate_.store(in_use + cost, std::memory_order_relaxed);
  if (!QuotaExceeded(in_use, cost, quota)) return absl::OkStatus();
  return errors::kNoSpace();
}

void Admission::RefuseBytes(absl::Status refusal, Done done) const {
  member_->space_alarm->Raise(
      [refusal = std::move(refusal), done = std::move(done)]() mutable { done(std::move(refusal)); });
}

absl::Duration Admission::TimeWithoutLeader() const {
  if (member_->node->leader() != raft::kNobody) return absl::ZeroDuration();
  return member_->clock->Now() - absl::FromUnixNanos(leader_seen_nanos_.load(std::memory_order_relaxed));
}

bool Admission::IsLeaderless() const {
  return member_->node->leader() == raft::kNobody && TimeWithoutLeader() >= election_timeout_;
}

void Admission::Refresh() {
  if (member_->node->leader() != raft::kNobody) {
    leader_seen_nanos_.store(absl::ToUnixNanos(member_->clock->Now()), std::memory_order_relaxed);
  }
  bytes_estimate_.store(member_->state->sizes().in_use_bytes, std::memory_order_relaxed);
  // A migration can begin only at revision 1, so the revision is read first.
  const bool is_new = member_->state->current_revision() == storage::Revision(1);
  may_be_closed_.store(is_new || IsMigrating(MigrationOf(*member_->state)), std::memory_order_relaxed);
  learner_.store(member_->IsLearner(), std::memory_order_relaxed);
  spared_.store(member_->IsSpared(), std::memory_order_relaxed);
  joining_.store(!member_->state->bootstrapped(), std::memory_order_relaxed);
}

}  // namespace keel::server
