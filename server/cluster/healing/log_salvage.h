#pragma once

// Joins the intact runs of a damaged log to the member's state, and fills the gaps with entries of its peers. Runs are
// joined only where Raft's log matching or the member's ancestry proves that they belong together. So the result is a
// log that the member has had. It does no I/O.

#include <cstdint>
#include <map>
#include <utility>
#include <vector>
#include "proto/joining.pb.h"
#include "storage/log/log_runs.h"

namespace keel::server {

// The key is the index before the run, and the id of the member that has lent it.
using BorrowedRuns = std::map<std::pair<raft::Index, uint64_t>, storage::LogRun>;

struct LogSalvage {
  storage::LogRun log;  // It follows the state.
  bool has_borrowed = false;
  // These are zero unless intact entries lie beyond the log's end. The first of those follows `resumes_after`, and a
  // peer's entries in (wanted_after, wanted_through] would join them all.
  raft::Index resumes_after;
  raft::Index wanted_after;
  raft::Index wanted_through;
};

LogSalvage SalvageLog(raft::EntryId applied, const std::vector<storage::LogRun>& own, const BorrowedRuns& borrowed,
                      const joining::Ancestry& ancestry);

}  // namespace keel::server
