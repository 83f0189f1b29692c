#pragma once

// The OpenSSL primitives that the age format is built from. Keys are raw bytes.

#include <string>
#include <string_view>

#include "base/sha256.h"

#include "absl/status/statusor.h"

namespace keel::server::archive::age {

inline constexpr size_t kKeyBytes = 32;
inline constexpr size_t kTagBytes = 16;
inline constexpr size_t kNonceBytes = 12;

absl::StatusOr<std::string> RandomBytes(size_t count);
// Derives kKeyBytes with HKDF-SHA-256 (RFC 5869).
std::string DeriveKey(std::string_view secret, std::string_view salt, std::string_view info);

// These two compute X25519 (RFC 7748). SharedSecret() fails for a public key of low order.
absl::StatusOr<std::string> PublicKeyOf(std::string_view secret_key);
absl::StatusOr<std::string> SharedSecret(std::string_view secret_key, std::string_view public_key);

// These two compute ChaCha20-Poly1305 (RFC 7539). Unseal() returns kDataLoss if the tag does not match.
// REQUIRES: `key` has kKeyBytes, and `nonce` has kNonceBytes.
absl::StatusOr<std::string> Seal(std::string_view key, std::string_view nonce, std::string_view plain);
absl::StatusOr<std::string> Unseal(std::string_view key, std::string_view nonce, std::string_view sealed);

}  // namespace keel::server::archive::age
