#pragma once

#include "absl/status/status.h"
#include "server/cluster/healing/forming.h"
#include "server/member/config.h"

namespace keel::server {

// Looks at the archive, at --restore-from and at the note of a member that is to form a cluster. It may block for long.
FirstData LookAtFirstData(const Config& config);

// Fills the data directory from --restore-from, for a cluster of this member alone. After an error the directory is
// still empty. It sets `gone_back`, as in Bootstrapped, if `archived_revision` or the member's note shows later writes
// than it has restored. REQUIRES: nobody holds the directory's lock.
absl::Status RestoreFirstState(const Config& config, int64_t archived_revision, std::string* gone_back);

// Logs a warning if this member will not or cannot load --restore-from.
void WarnOfUnusableRestore(const Config& config);

}  // namespace keel::server
