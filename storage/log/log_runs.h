#pragma once

// Reads the entries that are intact in a damaged log, also those behind the damage.

#include <optional>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "raft/entry.h"
#include "storage/disk.h"

namespace keel::storage {

// A run has consecutive entries that have been in one log at the same time.
struct LogRun {
  raft::Index before;                     // The first entry follows this index.
  std::optional<raft::Term> term_before;  // It is unknown if damage precedes the run.
  std::vector<raft::Entry> entries = {};

  raft::Index last() const { return before + entries.size(); }
  std::optional<raft::Term> TermAt(raft::Index index) const;
  // Returns false, and changes nothing, if no log could go on with `entry`.
  bool Append(raft::Entry entry);
};

// Returns the runs of the entries in (after, through], in the order in which they were written. None is empty. A later
// one may have replaced the entries of an earlier one. It changes no file, so the log may be open.
absl::StatusOr<std::vector<LogRun>> ReadLogRuns(Disk& disk, const std::string& dir, raft::Index after,
                                                raft::Index through = raft::Index(raft::kIndexMax));

}  // namespace keel::storage
