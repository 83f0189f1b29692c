#pragma once

// The table of static tokens: secrets that stand for a user until they are revoked (docs/auth.md).

#include <string>
#include <string_view>
#include "absl/status/status.h"
#include "proto/keel_auth.pb.h"

namespace keel::server {

std::string HashOfToken(std::string_view secret);

// Returns null if no token has this hash.
const auth::StaticToken* FindStaticToken(const auth::Settings& settings, const std::string& hash);
// Adding the same token again has no effect. An error changes nothing.
absl::Status AddStaticToken(const auth::StaticToken& token, auth::Settings* settings);
// Removes the user's token with this hash, or all of the user's tokens if `hash` is null.
void RemoveStaticTokens(const std::string& user, const std::string* hash, auth::Settings* settings);

// Refuses a downgrade to a version that would ignore the tokens.
absl::Status CheckTokensAllowDowngrade(const auth::Settings& settings, uint32_t target);

}  // namespace keel::server
