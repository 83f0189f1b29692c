#include "server/member/reconcile.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::server {

absl::StatusOr<Reconciled> Reconcile(const storage::RaftLog::Recovered& log, storage::AppliedPosition applied,
                                     raft::Membership membership) {
  const raft::EntryId position{raft::Term{applied.term}, raft::Index{applied.index}};
  Reconciled result;
  raft::InitialState& initial = result.initial;
  initial.hard_state = log.hard_state;
  initial.applied = position.index;
  initial.membership = std::move(membership);
  if (position.index < log.start.index) {
    return absl::DataLossError(absl::StrCat("the log begins after entry ", log.start.index.value(),
                                            " but the state stands at ", applied.index,
                                            ": entries between them are missing"));
  }
  if (log.TermAt(position.index) == position.term) {
    initial.snapshot = log.start;
    initial.term_runs = log.term_runs;
    initial.memberships = log.memberships;
    initial.last = log.last;
  } else {
    result.reset_log = true;
    initial.snapshot = position;
    initial.last = position.index;
  }
  // What was applied was committed, in a term that this member had seen though perhaps not written down; then it cannot
  // have voted in it either.
  if (initial.hard_state.term < position.term) {
    initial.hard_state.term = position.term;
    initial.hard_state.vote = raft::kNobody;
  }
  if (!initial.term_runs.empty() && initial.term_runs.back().term > initial.hard_state.term) {
    return absl::DataLossError(absl::StrCat("the log has entries of term ", initial.term_runs.back().term.value(),
                                            " but its hard state has term ", initial.hard_state.term.value()));
  }
  initial.hard_state.commit = std::clamp(initial.hard_state.commit, position.index, initial.last);
  return result;
}

absl::StatusOr<Reconciled> RecoverLog(storage::RaftLog* log, storage::AppliedPosition applied,
                                      raft::Membership membership) {
  KEEL_ASSIGN_OR_RETURN(Reconciled reconciled, Reconcile(log->recovered(), applied, std::move(membership)));
  if (reconciled.reset_log) KEEL_RETURN_IF_ERROR(log->ResetTo(reconciled.initial.snapshot));
  // The member will speak in the term of its state, so that term must outlast the loss of the state.
  if (reconciled.initial.hard_state.term > log->recovered().hard_state.term) {
    KEEL_RETURN_IF_ERROR(log->Append({.hard_state = reconciled.initial.hard_state}));
  }
  return reconciled;
}

}  // namespace keel::server
