#pragma once

// Decides whether a log still holds every entry and vote that its member has acknowledged, by comparing the segments,
// the vote file and the applied index. The rules are in storage/README.md, "Damage".

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/log/raft_log.h"
#include "storage/log/recovery.h"
#include "storage/log/vote_file.h"

namespace keel::storage {

struct LogDiagnosis {
  // The longest run of intact records that follows on from the applied state. If damage was found, the term and vote
  // are the newest from the log or the vote file, and `next_sequence` is a segment number that was never used.
  RecoveredLog log;
  std::optional<LogDamage> damage;
  std::vector<std::string> to_set_aside;  // The paths of the segments that the damage has made useless.
  raft::Index synced;                     // The log had reached this entry, as far as the vote file knows.
};

// Examines the log for damage, without changing any segment. A missing directory counts as an empty one.
absl::StatusOr<LogDiagnosis> DiagnoseLog(Disk& disk, const RaftLogOptions& options);

// Does the rest of RaftLog::Open(). `found` is the result of DiagnoseLog() for the same options.
absl::StatusOr<std::unique_ptr<RaftLog>> OpenDiagnosedLog(const RaftLogOptions& options, LogDiagnosis found);

}  // namespace keel::storage
