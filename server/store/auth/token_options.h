#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/store/auth/signing_key.h"

namespace keel::server {

struct TokenOptions {
  std::optional<SigningKey> jwt_key;  // If unset, simple tokens are used.
  absl::Duration ttl = absl::Minutes(5);
  bool accepts_foreign = false;  // Accepts JWTs with a future auth revision or another cluster's identity.
};

// Parses --auth-token and --auth-token-ttl, and reads the key files. kInvalidArgument says what is wrong.
absl::StatusOr<TokenOptions> ReadTokenOptions(const std::string& flag, absl::Duration simple_ttl);

}  // namespace keel::server
