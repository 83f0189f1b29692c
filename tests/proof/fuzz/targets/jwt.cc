// Input: a text that is read as a JWT. Its first and last record are also signed, as a JWT's header and claims.

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "server/store/auth/token_codec.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace jwt_target {

server::SigningKey Key(const char* method) { return *server::SigningKey::Parse(method, std::string(64, 's'), ""); }

std::string Issued() { return server::EncodeJwt({.user = "ann", .revision = 3, .expires = 1800000000}, Key("HS256")); }

std::optional<server::Claims> SignAndDecode(std::string_view input, const server::SigningKey& key) {
  const std::vector<std::string> parts = SplitRecords(input);
  const std::string text = absl::WebSafeBase64Escape(parts.front()) + "." + absl::WebSafeBase64Escape(parts.back());
  return server::DecodeJwt(text + "." + absl::WebSafeBase64Escape(key.Sign(text)), key);
}

bool Run(std::string_view input) {
  const server::SigningKey key = Key("HS256");
  const bool is_issued = input == Issued();
  KEEL_CHECK_EQ(server::DecodeJwt(input, key).has_value(), is_issued);

  const std::optional<server::Claims> claims = SignAndDecode(input, key);
  if (!claims.has_value()) return is_issued;
  KEEL_CHECK(!SignAndDecode(input, Key("HS512")).has_value()) << "a header fits two algorithms";
  KEEL_CHECK(claims->expires >= 0 && claims->not_before >= 0);
  const std::string token = server::EncodeJwt(*claims, key);
  if (token.size() <= server::kTokenBytesMax)
    KEEL_CHECK_EQ(server::EncodeJwt(server::DecodeJwt(token, key).value(), key), token);
  return true;
}

std::vector<std::string> Seeds() {
  return {Issued(),
          JoinRecords({R"({"alg":"HS256"})", R"({"username":"a user with a long name","revision":12345678})"}),
          JoinRecords({R"({"alg":"HS256","typ":"JWT"})",
                       R"({"username":"\u00e9","revision":1,"exp":1.5e300,"nbf":17,"keel_founding":9,"aud":[{}]})"})};
}

}  // namespace jwt_target

Target JwtTarget() { return {"jwt", &jwt_target::Seeds, &jwt_target::Run}; }

}  // namespace keel::fuzz
