#pragma once

// Decides whether a member still owes its rollback. It does no I/O.

#include <optional>
#include "proto/joining.pb.h"

namespace keel::server {

// `last` is the last rollback that has been applied. Another member's counts if it has been applied since this member's
// `first_proposal`, and has had its effects. Two members would otherwise replace each other's rollback for ever.
// `revision` is the current one.
inline bool IsRollbackDone(const joining::OwedRollback& owed, const std::optional<joining::Rollback>& first_proposal,
                           const joining::Rollback& last, int64_t revision) {
  // The member that has proposed it may not have known the used revision.
  if (owed.advances_revision() && revision < owed.used_revision()) return false;
  if (last.index() != 0 && (owed.id() == 0 || owed.id() == last.id())) return true;
  return first_proposal.has_value() && last.index() > first_proposal->index() &&
         last.revision() >= first_proposal->revision() && (!last.is_unasked() || first_proposal->is_unasked());
}

}  // namespace keel::server
