#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

struct evp_pkey_st;

namespace keel::server {

// A key that signs and verifies by one algorithm of JSON Web Signature (RFC 7518, RFC 8037). Immutable.
class SigningKey {
 public:
  // `method` is EdDSA, or HS, RS, PS or ES followed by 256, 384 or 512. The keys are in PEM format, and one may be
  // empty. `public_key` may be a certificate. For HS, `private_key` is the shared secret. Bad input returns
  // kInvalidArgument.
  static absl::StatusOr<SigningKey> Parse(const std::string& method, const std::string& private_key,
                                          const std::string& public_key);
  // Generate() makes a new EdDSA key pair. FromRawPublicKey() makes a verify-only key from a RawPublicKey() result.
  static SigningKey Generate();
  static SigningKey FromRawPublicKey(std::string_view raw);

  const std::string& method() const { return method_; }
  bool can_sign() const { return can_sign_; }
  std::string RawPublicKey() const;

  // Returns an empty string if the key cannot sign.
  std::string Sign(std::string_view message) const;
  bool Verify(std::string_view message, std::string_view signature) const;

 private:
  // Takes ownership of `key`.
  SigningKey(std::string method, evp_pkey_st* key, bool can_sign);

  std::string method_;
  std::shared_ptr<evp_pkey_st> key_;
  bool can_sign_;
};

}  // namespace keel::server
