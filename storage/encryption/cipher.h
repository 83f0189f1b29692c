#pragma once

// The two kinds of keys of encryption at rest. All cryptography is OpenSSL's. Both classes are thread-safe values.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace keel::storage {

inline constexpr size_t kEncryptionKeyBytes = 32;
inline constexpr size_t kWrappedKeyBytes = 40;
inline constexpr size_t kKeyIdBytes = 8;

// The key of a single file.
class DataKey {
 public:
  static DataKey Generate();

  // Encrypts or decrypts, in place, the bytes at `offset` of the file. The cipher is AES-256-CTR, and the counter is
  // offset / 16. So a caller must never store different bytes at one offset under one key.
  void Apply(uint64_t offset, char* bytes, size_t size) const;

 private:
  friend class MasterKey;
  DataKey() = default;

  std::array<unsigned char, kEncryptionKeyBytes> bytes_{};
};

// The operator's key. It encrypts nothing but data keys.
class MasterKey {
 public:
  // Takes 32 bytes, raw or in base64. An error is a predicate such as "is empty; ...", and never quotes `text`.
  static absl::StatusOr<MasterKey> Parse(std::string_view text);

  // Identifies the key without revealing it, in 2 * kKeyIdBytes hex digits.
  const std::string& id() const { return id_; }

  // These implement AES key wrap (RFC 3394). Unwrap() fails for anything that this key has not wrapped.
  std::string Wrap(const DataKey& key) const;
  std::optional<DataKey> Unwrap(std::string_view wrapped) const;
  // Returns the HMAC-SHA-256 of `message`.
  std::string Hmac(std::string_view message) const;

 private:
  explicit MasterKey(std::string_view bytes);

  std::array<unsigned char, kEncryptionKeyBytes> bytes_{};
  std::string id_;
};

}  // namespace keel::storage
