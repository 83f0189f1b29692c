#pragma once

// Encodes and decodes tokens. Pure: the caller checks whether a token has expired.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/keel_auth.pb.h"
#include "server/store/auth/signing_key.h"

namespace keel::server {

// A longer token is refused before anything is decoded.
inline constexpr size_t kTokenBytesMax = 16384;

struct Claims {
  std::string user;
  uint64_t revision = 0;   // The auth revision at the login.
  int64_t expires = 0;     // Unix seconds.
  int64_t not_before = 0;  // Only other issuers of JWTs set it.
  uint64_t founding = 0;   // The identity of the cluster that issued the JWT. External issuers omit it.
};

// A simple token is signed by a key that exists in one process's memory only, and verified by the public half in
// `settings`. So every member can verify it, and no log or backup is enough to forge one.
std::string EncodeSimpleToken(const Claims& claims, uint64_t cluster_id, const SigningKey& key);
std::optional<Claims> DecodeSimpleToken(std::string_view token, uint64_t cluster_id, const auth::Settings& settings);

std::string EncodeJwt(const Claims& claims, const SigningKey& key);
// Only the algorithm of `key` is accepted, whatever the token's header says.
std::optional<Claims> DecodeJwt(std::string_view token, const SigningKey& key);

}  // namespace keel::server
