#pragma once

// Decides whether a log still holds all that its member has promised, from its segments, the vote file and the position
// of the state. The rules are in storage/README.md, "Damage".

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/log/raft_log.h"
#include "storage/log/recovery.h"
#include "storage/log/vote_file.h"

namespace keel::storage {

struct LogDiagnosis {
  // The longest run of sound records that continues the state. After damage, its hard state has the newest term and
  // vote that either copy holds, and its next sequence is beyond every segment that ever existed.
  RecoveredLog log;
  std::optional<LogDamage> damage;
  std::vector<std::string> to_set_aside;  // The paths of the segments that the damage has made useless.
};

// Changes no segment.
absl::StatusOr<LogDiagnosis> DiagnoseLog(Disk& disk, const RaftLogOptions& options);

}  // namespace keel::storage
