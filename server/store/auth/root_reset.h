#pragma once

// The way back in when root's password is lost: a new hash is left in a member's data directory, and that member
// proposes it at its next start.

#include <string>

#include "absl/status/status.h"

namespace keel::server {

struct Member;

absl::Status RequestRootReset(const std::string& data_dir, const std::string& password);

// Carries out the request, if there is one, without waiting; the log says how it ended. REQUIRES: `member` has caught
// up.
void ProposeRootReset(const std::string& data_dir, const Member& member);

}  // namespace keel::server
