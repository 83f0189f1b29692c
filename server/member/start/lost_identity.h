#pragma once

// The file JOIN and the note of the volumes repeat who a member is. So a directory that has lost both copies of MEMBER
// keeps its vote and its writes. The log repeats the count of starts.

#include <optional>
#include <vector>
#include "proto/command.pb.h"
#include "proto/joining.pb.h"
#include "server/member/config.h"
#include "storage/data_dir.h"
#include "storage/log/log_runs.h"

namespace keel::server {

// Notes in `record` what FindLostIdentity() needs. Call it at each start.
void RepeatIdentity(const storage::MemberIdentity& identity, joining::Record* record);

// Returns what the member files held, if both are missing or damaged and the log's mark confirms the directory's id.
// `is_encrypted` is not set. `record` is the content of JOIN. It changes nothing.
std::optional<storage::MemberIdentity> FindLostIdentity(const Config& config, const joining::Record& record);

// Returns what the members have published at their starts, in the order of the log's entries after `after`.
absl::StatusOr<std::vector<command::MemberAttributes>> ReadStartsInLog(storage::DataDir& dir, raft::Index after);

}  // namespace keel::server
