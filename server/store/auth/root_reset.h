#pragma once

// Resets a lost root password. The operator leaves a new hash in a member's data directory, and that member proposes it
// at its next start.

#include <string>

#include "absl/status/status.h"

namespace keel::server {

struct Member;

absl::Status RequestRootReset(const std::string& data_dir, const std::string& password);

// Proposes the requested reset, if any, without waiting, and logs the outcome. REQUIRES: `member` has caught up.
void ProposeRootReset(const std::string& data_dir, const Member& member);

}  // namespace keel::server
