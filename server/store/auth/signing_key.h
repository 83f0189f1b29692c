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
  // `method`: HS, RS, PS or ES with 256, 384 or 512, or EdDSA. Keys are in PEM format, the public one perhaps as a
  // certificate; one of them may be empty. For HS the private one is the secret. kInvalidArgument says what is wrong.
  static absl::StatusOr<SigningKey> Parse(const std::string& method, const std::string& private_key,
                                          const std::string& public_key);
  // EdDSA: a new pair, and the key that verifies for the pair whose RawPublicKey() is `raw`.
  static SigningKey Generate();
  static SigningKey FromRawPublicKey(std::string_view raw);

  const std::string& method() const { return method_; }
  bool can_sign() const { return can_sign_; }
  std::string RawPublicKey() const;

  // Empty: the key cannot sign.
  std::string Sign(std::string_view message) const;
  bool Verify(std::string_view message, std::string_view signature) const;

 private:
  // Takes `key`.
  SigningKey(std::string method, evp_pkey_st* key, bool can_sign);

  std::string method_;
  std::shared_ptr<evp_pkey_st> key_;
  bool can_sign_;
};

}  // namespace keel::server
