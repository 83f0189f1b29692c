#include "server/store/guard/rollback_gate.h"

#include "absl/strings/str_cat.h"
#include "server/cluster/joining/layout.h"

namespace keel::server {

absl::Status RollbackGate::Check(const RequestTerms& terms, const storage::StateStore& state) const {
  const Needs& needs = terms.needs;
  const bool may_grant_lease = needs.who == Needs::Who::kAnyUser && needs.kind == Needs::Kind::kChange;
  if (is_due() && (terms.uses_live_data || needs.creates_watch || may_grant_lease))
    return absl::UnavailableError("keel: the cluster needs a quorum to complete its restore or recovery");
  const int64_t grace_millis = needs.takes_lock ? LayoutOf(state).rollback().grace_millis() : 0;
  if (grace_millis == 0) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("keel: no lock is granted for ", absl::FormatDuration(absl::Milliseconds(grace_millis)),
                   " after a restore or recovery, because a former holder may still act; try again"));
}

}  // namespace keel::server
