#include "server/store/guard/rollback_gate.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "server/cluster/joining/layout.h"

namespace keel::server {
namespace {

// A request that changes only the key that it compares, such as the release of a lock, fences nothing.
bool MayBeFenced(const Needs& needs) {
  const auto is_first_key = [&needs](const Needs::Keys& keys) {
    return keys.key == needs.keys.front().key && keys.range_end.empty();
  };
  return std::ranges::any_of(needs.keys, &Needs::Keys::is_fence) &&
         (needs.kind != Needs::Kind::kChange || !std::ranges::all_of(needs.keys, is_first_key));
}

bool WritesOnlyOtherKeys(const Needs& needs, std::string_view key) {
  const auto writes_key = [key](const Needs::Keys& keys) { return keys.access == Access::kWrite && keys.key == key; };
  return needs.kind == Needs::Kind::kChange && std::ranges::none_of(needs.keys, writes_key);
}

}  // namespace

bool RollbackGate::ConcernsLock(const Needs& needs) { return needs.takes_lock || MayBeFenced(needs); }

// A rollback can bring back the key of a former holder, whose successor may act until the grace ends. In a queue it can
// also make that successor's key a waiter's again, and then both would pass their fences until the keys expire.
bool RollbackGate::HasEndedFence(const Needs& needs, const storage::StateStore& state,
                                 const joining::Rollback& last) const {
  if (last.index() == 0 || !MayBeFenced(needs)) return false;
  const storage::ReadView view = state.View();
  return std::ranges::any_of(needs.keys, [&](const Needs::Keys& keys) {
    // A key that cannot be read fails the request itself.
    const auto facts = keys.is_fence ? view.Find(keys.key).value_or(std::nullopt) : std::nullopt;
    const std::optional<storage::LeaseRecord> lease = facts.has_value() ? state.Lease(facts->lease) : std::nullopt;
    if (!lease.has_value() || lease->grant_index >= last.index()) return false;
    return is_lock_key_(keys.key, lease->id.value()) ||
           (last.grace_millis() > 0 && WritesOnlyOtherKeys(needs, keys.key));
  });
}

absl::Status RollbackGate::Check(const RequestTerms& terms, const storage::StateStore& state) const {
  const Needs& needs = terms.needs;
  const bool may_grant_lease = needs.who == Needs::Who::kAnyUser && needs.kind == Needs::Kind::kChange;
  if (is_due() && (terms.uses_live_data || needs.creates_watch || may_grant_lease))
    return absl::UnavailableError("keel: the cluster needs a quorum to complete its restore or recovery");
  if (lacks_files_ && needs.kind == Needs::Kind::kChange && (terms.uses_live_data || may_grant_lease))
    return absl::UnavailableError(
        "keel: this member takes no writes while its log or state is missing or damaged; ask another one, or run "
        "`keelctl doctor`");
  if (!ConcernsLock(needs)) return absl::OkStatus();
  const joining::Rollback last = LayoutOf(state).rollback();
  if (HasEndedFence(needs, state, last))
    return absl::UnavailableError("keel: a restore or recovery has ended the session of this lock; take it anew");
  const int64_t grace_millis = needs.takes_lock ? last.grace_millis() : 0;
  if (grace_millis == 0) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat(errors::kLockGraceText, absl::FormatDuration(absl::Milliseconds(grace_millis)),
                   " after a restore or recovery, because a former holder may still act; try again"));
}

}  // namespace keel::server
