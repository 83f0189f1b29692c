#pragma once

// A member's authentication settings, out of its flags.

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "server/api/auth_options.h"
#include "server/config.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Reads the key files. `check_members` is left to the caller.
absl::StatusOr<AuthOptions> ReadAuthOptions(const Config& config);

// Asks every other member whether it supports users and roles: one that does not would stop at
// the first such log entry. kFailedPrecondition names the member. Blocks.
absl::Status CheckMembersSupportAuth(const storage::StateStore& store, uint64_t self,
                                     const std::shared_ptr<TlsSource>& tls);

}  // namespace keel::server
