#include "server/store/guard/rollback_gate.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "server/cluster/joining/layout.h"

namespace keel::server {

bool RollbackGate::ConcernsLock(const Needs& needs) {
  return needs.takes_lock || std::ranges::any_of(needs.keys, &Needs::Keys::is_fence);
}

// A rollback can make a holder's key that of a waiter again, and bring back the key of the holder before it. Both would
// pass their fences until the keys expire.
bool RollbackGate::HasEndedFence(const Needs& needs, const storage::StateStore& state, uint64_t rollback_index) const {
  const auto is_first_key = [&needs](const Needs::Keys& keys) {
    return keys.key == needs.keys.front().key && keys.range_end.empty();
  };
  const bool only_changes_own_key = needs.kind == Needs::Kind::kChange && std::ranges::all_of(needs.keys, is_first_key);
  if (rollback_index == 0 || only_changes_own_key) return false;
  const storage::ReadView view = state.View();
  return std::ranges::any_of(needs.keys, [&](const Needs::Keys& keys) {
    // A key that cannot be read fails the request itself.
    const auto facts = keys.is_fence ? view.Find(keys.key).value_or(std::nullopt) : std::nullopt;
    if (!facts.has_value() || !is_lock_key_(keys.key, facts->lease.value())) return false;
    const std::optional<storage::LeaseRecord> lease = state.Lease(facts->lease);
    return lease.has_value() && lease->grant_index < rollback_index;
  });
}

absl::Status RollbackGate::Check(const RequestTerms& terms, const storage::StateStore& state) const {
  const Needs& needs = terms.needs;
  const bool may_grant_lease = needs.who == Needs::Who::kAnyUser && needs.kind == Needs::Kind::kChange;
  if (is_due() && (terms.uses_live_data || needs.creates_watch || may_grant_lease))
    return absl::UnavailableError("keel: the cluster needs a quorum to complete its restore or recovery");
  if (!ConcernsLock(needs)) return absl::OkStatus();
  const joining::Rollback last = LayoutOf(state).rollback();
  if (HasEndedFence(needs, state, last.index()))
    return absl::UnavailableError("keel: a restore or recovery has ended the session of this lock; take it anew");
  const int64_t grace_millis = needs.takes_lock ? last.grace_millis() : 0;
  if (grace_millis == 0) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("keel: no lock is granted for ", absl::FormatDuration(absl::Milliseconds(grace_millis)),
                   " after a restore or recovery, because a former holder may still act; try again"));
}

}  // namespace keel::server
