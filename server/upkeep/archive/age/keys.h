#pragma once

// Parses age's X25519 keys, as `age-keygen` writes them. No error contains a secret key.

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::server::archive::age {

// Each recipient of a file costs its reader a key exchange, so their number is bounded.
inline constexpr size_t kRecipientsMax = 128;

// A file is encrypted to a recipient, and the matching identity decrypts it.
struct Recipient {
  std::string public_key;
};
struct Identity {
  std::string secret_key;
  std::string public_key;
};

// Parses texts of the form "age1...".
absl::StatusOr<std::vector<Recipient>> ParseRecipients(const std::vector<std::string>& texts);

// Parses lines of the form "AGE-SECRET-KEY-1...", and skips comments and empty lines. There must be at least one key.
absl::StatusOr<std::vector<Identity>> ParseIdentities(std::string_view text);
// Returns the identities of all files. Every error is kInvalidArgument.
absl::StatusOr<std::vector<Identity>> ReadIdentities(const std::vector<std::string>& paths);

}  // namespace keel::server::archive::age
