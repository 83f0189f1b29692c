#pragma once

// Unlike a token, --force-new-cluster names no outage. If a failed start left it armed, it could fire in a later one.
// So a start uses the flag up before it does anything else that can fail.

#include "server/member/config.h"

namespace keel::server {

// Notes in the file JOIN and in the note of the volumes whether this start has the flag. Returns true if it has, the
// last start had not, and one of the two was written. It notes nothing while another process uses the directory.
bool ClaimForce(const Config& config);

// Uses the flag up for a start whose settings are refused, so `config` need not be valid or complete.
void SpendForce(Config config);

}  // namespace keel::server
