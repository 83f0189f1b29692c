#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace keel::server {

// Writes a self-signed certificate for `hosts` to `dir`/cert.pem and its key to `dir`/key.pem. An existing pair is kept
// unless it expires within a month, so that clients that trust it survive a restart.
absl::Status EnsureSelfSigned(const std::string& dir, const std::vector<std::string>& hosts, int years);

}  // namespace keel::server
