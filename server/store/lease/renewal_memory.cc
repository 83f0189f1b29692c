#include "server/store/lease/renewal_memory.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/status_macros.h"

namespace keel::server {

uint64_t AgeOf(absl::Time time, absl::Time now) {
  return static_cast<uint64_t>(std::max<int64_t>(0, absl::ToInt64Milliseconds(now - time)));
}

absl::Time TimeOfAge(uint64_t age, absl::Time now) {
  return now - absl::Milliseconds(static_cast<int64_t>(std::min<uint64_t>(age, INT64_MAX)));
}

absl::Status RenewalMemory::CheckAddressee(uint64_t to) const {
  if (to == self_.value()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("this is member ", absl::Hex(self_.value()), ", not ", absl::Hex(to)));
}

absl::Status RenewalMemory::Record(const peer::RecordRenewalsRequest& request) {
  KEEL_RETURN_IF_ERROR(CheckAddressee(request.to()));
  const peer::RenewalHorizon& horizon = request.horizon();
  absl::MutexLock lock(&mutex_);
  // Refuses a leader of an old term. The lock ensures that a later term's Recall() either sees these renewals or makes
  // this check fail.
  if (node_->term().value() > horizon.term()) return errors::kLeaseLeaderElsewhere();
  const absl::Time now = clock_.Now();
  if (std::pair(horizon.term(), horizon.membership_index()) > std::pair(horizon_.term(), horizon_.membership_index())) {
    horizon_ = horizon;
    horizon_time_ = TimeOfAge(horizon.age(), now);
  }
  for (const int64_t id : request.lease_ids()) leases_.prefetch(storage::LeaseId(id));
  for (const int64_t id : request.lease_ids()) {
    Heard& heard = leases_[storage::LeaseId(id)];
    heard.renewed = now;
    heard.commit = std::max(heard.commit, request.commit());
  }
  Sweep(now);
  return absl::OkStatus();
}

absl::StatusOr<peer::RecallRenewalsResponse> RenewalMemory::Recall(const peer::RecallRenewalsRequest& request) const {
  KEEL_RETURN_IF_ERROR(CheckAddressee(request.to()));
  if (node_->status().core.durable_term.value() < request.term()) {
    return absl::UnavailableError(
        absl::StrCat("term ", request.term(), " is not on this member's disk yet; ask again"));
  }
  absl::ReleasableMutexLock lock(&mutex_);
  const absl::Time now = clock_.Now();
  const raft::Outages outages = node_->outages();
  const auto age = [&](absl::Time time) { return AgeOf(time + outages.Since(time, now), now); };
  peer::RecallRenewalsResponse response;
  *response.mutable_horizon() = horizon_;
  response.mutable_horizon()->set_age(horizon_.term() == 0 ? 0 : age(horizon_time_));
  response.set_memory_age(age(since_));
  for (const auto& [id, heard] : leases_) {
    peer::RecallRenewalsResponse::Lease* lease = response.add_leases();
    lease->set_id(id.value());
    if (heard.renewed != absl::InfinitePast()) lease->set_renewal_age(age(heard.renewed));
    lease->set_grant_index(heard.grant_index);
    if (heard.grant_index != 0) lease->set_grant_age(age(heard.granted));
  }
  lock.Release();
  // Sorts by id, because a hash map's order varies between runs and simulations must be deterministic.
  std::sort(response.mutable_leases()->pointer_begin(), response.mutable_leases()->pointer_end(),
            [](const auto* a, const auto* b) { return a->id() < b->id(); });
  return response;
}

void RenewalMemory::OnGranted(const storage::LeaseRecord& lease) {
  absl::MutexLock lock(&mutex_);
  const absl::Time now = clock_.Now();
  Heard& heard = leases_[lease.id];
  heard.granted = now;
  heard.grant_index = lease.grant_index;
  Sweep(now);
}

void RenewalMemory::Sweep(absl::Time now) {
  if (leases_.size() < sweep_at_) return;
  const uint64_t applied = store_.applied().index;
  absl::erase_if(leases_, [&](const auto& lease) {
    return lease.second.commit <= applied && !store_.Lease(lease.first).has_value();
  });
  if (leases_.size() > kLeasesMax) {
    leases_.clear();
    since_ = now;
  }
  sweep_at_ = std::min(2 * leases_.size() + 8, kLeasesMax + kLeasesMax / 4);
}

}  // namespace keel::server
