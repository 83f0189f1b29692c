#pragma once

// A member's authentication settings, out of its flags.

#include "absl/status/statusor.h"
#include "server/member/config.h"
#include "server/store/auth/auth_options.h"

namespace keel::server {

// Reads the key files. `check_members` is left to the caller.
absl::StatusOr<AuthOptions> ReadAuthOptions(const Config& config);

}  // namespace keel::server
