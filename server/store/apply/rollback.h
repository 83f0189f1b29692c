#pragma once

// The log entry that follows a restore or a recovery (server/member/restore/README.md).

#include "server/cluster/versions/cluster_version.h"
#include "server/store/apply/command_executor.h"

namespace keel::server {

bool IsRollback(const command::Command& command);

// REQUIRES: IsRollback(command).
absl::Status ApplyRollback(const command::Command& command, uint64_t index, storage::ApplyBatch* batch,
                           ApplyEffects* effects);

}  // namespace keel::server
