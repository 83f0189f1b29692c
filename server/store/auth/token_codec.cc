#include "server/store/auth/token_codec.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/string_view.h"

namespace keel::server {
namespace {

// A simple token is base64url of: the first bytes of the public key, revision (8), expiry (8), user, signature.
constexpr size_t kKeyIdBytes = 4;
constexpr size_t kUserOffset = kKeyIdBytes + 16;
constexpr size_t kSignatureBytes = 64;
constexpr int64_t kClaimMax = int64_t{1} << 53;

// Returns an empty string unless `text` is canonical base64url.
std::string FromBase64Url(std::string_view text) {
  std::string bytes;
  return absl::WebSafeBase64Unescape(ToAbsl(text), &bytes) && absl::WebSafeBase64Escape(bytes) == text ? bytes : "";
}

std::string ForCluster(std::string payload, uint64_t cluster_id) {
  AppendBigEndian64(cluster_id, &payload);
  return payload;
}

std::string EncodeJwtPart(const nlohmann::ordered_json& part) {
  return absl::WebSafeBase64Escape(part.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace));
}

nlohmann::ordered_json DecodeJwtPart(std::string_view part) {
  return nlohmann::ordered_json::parse(FromBase64Url(part), nullptr, /*allow_exceptions=*/false);
}

// Returns nullopt if the claim is present but is not a non-negative number.
std::optional<int64_t> NumericClaim(const nlohmann::ordered_json& claims, const char* name, int64_t if_absent) {
  const auto claim = claims.find(name);
  if (claim == claims.end()) return if_absent;
  if (!claim->is_number() || claim->get<double>() < 0) return std::nullopt;
  return static_cast<int64_t>(std::min(claim->get<double>(), static_cast<double>(kClaimMax)));
}

}  // namespace

std::string EncodeSimpleToken(const Claims& claims, uint64_t cluster_id, const SigningKey& key) {
  std::string payload = key.RawPublicKey().substr(0, kKeyIdBytes);
  AppendBigEndian64(claims.revision, &payload);
  AppendBigEndian64(static_cast<uint64_t>(claims.expires), &payload);
  payload += claims.user;
  return absl::WebSafeBase64Escape(payload + key.Sign(ForCluster(payload, cluster_id)));
}

std::optional<Claims> DecodeSimpleToken(std::string_view token, uint64_t cluster_id, const auth::Settings& settings) {
  if (token.size() > kTokenBytesMax) return std::nullopt;
  const std::string bytes = FromBase64Url(token);
  if (bytes.size() <= kUserOffset + kSignatureBytes) return std::nullopt;
  const std::string payload = bytes.substr(0, bytes.size() - kSignatureBytes);
  const auto has_signed = [&](const std::string& key) {
    return key.starts_with(payload.substr(0, kKeyIdBytes)) &&
           SigningKey::FromRawPublicKey(key).Verify(ForCluster(payload, cluster_id), bytes.substr(payload.size()));
  };
  if (std::none_of(settings.token_keys().begin(), settings.token_keys().end(), has_signed)) return std::nullopt;
  return Claims{.user = payload.substr(kUserOffset),
                .revision = ReadBigEndian64(payload.data() + kKeyIdBytes),
                .expires = static_cast<int64_t>(ReadBigEndian64(payload.data() + kKeyIdBytes + 8))};
}

std::string EncodeJwt(const Claims& claims, const SigningKey& key) {
  nlohmann::ordered_json body = {{"exp", claims.expires}, {"revision", claims.revision}, {"username", claims.user}};
  if (claims.founding != 0) body["keel_founding"] = claims.founding;
  const std::string text =
      absl::StrCat(EncodeJwtPart({{"alg", key.method()}, {"typ", "JWT"}}), ".", EncodeJwtPart(body));
  return absl::StrCat(text, ".", absl::WebSafeBase64Escape(key.Sign(text)));
}

std::optional<Claims> DecodeJwt(std::string_view token, const SigningKey& key) {
  if (token.size() > kTokenBytesMax || std::count(token.begin(), token.end(), '.') != 2) return std::nullopt;
  const std::string_view text = token.substr(0, token.rfind('.'));
  // The signature is checked first, so that only JSON from a holder of the key is parsed.
  if (!key.Verify(text, FromBase64Url(token.substr(text.size() + 1)))) return std::nullopt;
  nlohmann::ordered_json header = DecodeJwtPart(text.substr(0, text.find('.')));
  nlohmann::ordered_json claims = DecodeJwtPart(text.substr(text.find('.') + 1));
  if (!header.is_object() || header["alg"] != key.method() || header.contains("crit")) return std::nullopt;
  if (!claims.is_object() || !claims["username"].is_string() || !claims.contains("revision")) return std::nullopt;
  const std::optional<int64_t> revision = NumericClaim(claims, "revision", 0);
  const std::optional<int64_t> expires = NumericClaim(claims, "exp", kClaimMax);
  const std::optional<int64_t> not_before = NumericClaim(claims, "nbf", 0);
  if (!revision || !expires || !not_before) return std::nullopt;
  return Claims{.user = claims["username"].get<std::string>(),
                .revision = static_cast<uint64_t>(*revision),
                .expires = *expires,
                .not_before = *not_before,
                .founding = claims["keel_founding"].is_number_unsigned() ? claims["keel_founding"].get<uint64_t>() : 0};
}

}  // namespace keel::server
