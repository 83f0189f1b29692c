#pragma once

// Reads a member's authentication settings from its flags.

#include "absl/status/statusor.h"
#include "server/member/config.h"
#include "server/store/auth/auth_options.h"

namespace keel::server {

// Builds the options from the flags and reads the JWT key files. The caller must set AuthOptions::check_members.
absl::StatusOr<AuthOptions> ReadAuthOptions(const Config& config);

}  // namespace keel::server
