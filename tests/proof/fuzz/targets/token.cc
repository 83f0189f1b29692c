// Input: a text that is read as a simple token, and as the payload of one that has a valid signature.

#include "absl/strings/escaping.h"
#include "base/bytes.h"
#include "base/check.h"
#include "server/store/auth/token_codec.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace token_target {

constexpr uint64_t kClusterId = 7;

// This Ed25519 key is fixed, so that a finding can be replayed.
const server::SigningKey& Key() {
  static const auto& key = *new server::SigningKey(*server::SigningKey::Parse(
      "EdDSA",
      "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIA" + std::string(42, 'A') + "\n-----END PRIVATE KEY-----\n",
      ""));
  return key;
}

const std::string& Issued() {
  static const auto& token = *new std::string(
      server::EncodeSimpleToken({.user = "ann", .revision = 3, .expires = 1800000000}, kClusterId, Key()));
  return token;
}

bool Run(std::string_view input) {
  auth::Settings settings;
  settings.add_token_keys(Key().RawPublicKey());
  KEEL_CHECK_EQ(server::DecodeSimpleToken(input, kClusterId, settings).has_value(), input == Issued());

  std::string message(input);
  AppendBigEndian64(kClusterId, &message);
  const std::string token = absl::WebSafeBase64Escape(std::string(input) + Key().Sign(message));
  const std::optional<server::Claims> claims = server::DecodeSimpleToken(token, kClusterId, settings);
  if (!claims.has_value()) return input == Issued();
  KEEL_CHECK(!claims->user.empty());
  KEEL_CHECK_EQ(server::EncodeSimpleToken(*claims, kClusterId, Key()), token);
  KEEL_CHECK(!server::DecodeSimpleToken(token, kClusterId + 1, settings).has_value());
  return true;
}

std::vector<std::string> Seeds() {
  return {Issued(), Key().RawPublicKey().substr(0, 4) + std::string(16, '\1') + "root"};
}

}  // namespace token_target

Target TokenTarget() { return {"token", &token_target::Seeds, &token_target::Run}; }

}  // namespace keel::fuzz
