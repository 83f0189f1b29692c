#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/store/auth/signing_key.h"

namespace keel::server {

struct TokenOptions {
  std::optional<SigningKey> jwt_key;  // nullopt: simple tokens.
  absl::Duration ttl = absl::Minutes(5);
  bool accepts_foreign = false;  // A JWT may be of a future auth revision, or of another founding.
};

// Of --auth-token and --auth-token-ttl; reads the key files. kInvalidArgument says what is wrong.
absl::StatusOr<TokenOptions> ReadTokenOptions(const std::string& flag, absl::Duration simple_ttl);

}  // namespace keel::server
