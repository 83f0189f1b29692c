#pragma once

// Unlike a token, --force-new-cluster names no outage. If a failed start left it armed, it could fire in a later one.
// So a start uses the flag up before it does anything else that can fail.

#include "server/member/config.h"

namespace keel::server {

// Notes in the file JOIN whether this start has the flag. Returns true if it has, and the last start had not. Returns
// false and notes nothing if the directory is not a member's, is in use, or cannot be written.
bool ClaimForce(const Config& config);

}  // namespace keel::server
