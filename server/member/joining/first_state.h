#pragma once

#include "absl/status/status.h"
#include "server/cluster/healing/standing.h"
#include "server/member/config.h"

namespace keel::server {

// Prepares the founding of a cluster by this member alone. With --restore-from it fills the data directory. Otherwise
// it checks that the cluster may begin empty. After an error the directory is still empty. It sets `gone_back`, as in
// Bootstrapped, if an archive or the member's note shows later writes than it has restored. The archives of the
// `others`, who have agreed to the founding, count like its own. REQUIRES: nobody holds the directory's lock.
absl::Status PrepareFirstState(const Config& config, const Survey& others, std::string* gone_back);

// Logs a warning if this member will not or cannot load --restore-from.
void WarnOfUnusableRestore(const Config& config);

}  // namespace keel::server
