#pragma once

#include "absl/status/status.h"
#include "server/member/config.h"

namespace keel::server {

// Prepares the founding of a cluster by this member alone. With --restore-from it fills the data directory. Otherwise
// it checks that the cluster may begin empty. After an error the directory is still empty. It sets `gone_back`, as in
// Bootstrapped, if the archive has later writes than what it has restored.
// REQUIRES: nobody holds the directory's lock.
absl::Status PrepareFirstState(const Config& config, std::string* gone_back);

// Logs a warning if this member will not or cannot load --restore-from.
void WarnOfUnusableRestore(const Config& config);

}  // namespace keel::server
