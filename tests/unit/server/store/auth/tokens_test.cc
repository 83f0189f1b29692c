#include "server/store/auth/tokens.h"

#include <gmock/gmock.h>
#include <openssl/pem.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "certificate/openssl.h"
#include "server/store/auth/token_codec.h"

namespace keel::server {
namespace {

struct PemPair {
  explicit PemPair(EVP_PKEY* made) {
    const OpenSslPtr<EVP_PKEY> key(made);
    secret = WrittenBy([&](BIO* bio) { PEM_write_bio_PrivateKey(bio, made, nullptr, nullptr, 0, nullptr, nullptr); });
    known = WrittenBy([&](BIO* bio) { PEM_write_bio_PUBKEY(bio, made); });
  }
  std::string secret;
  std::string known;
};

PemPair PairOnCurve(const char* curve) { return PemPair(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve)); }

std::string JwtOf(const std::string& header, const std::string& claims, const SigningKey& key) {
  const std::string text = absl::WebSafeBase64Escape(header) + "." + absl::WebSafeBase64Escape(claims);
  return text + "." + absl::WebSafeBase64Escape(key.Sign(text));
}

TEST(JwtTest, EachMethodAcceptsItsOwnTokensOnly) {
  const PemPair rsa(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", size_t{2048}));
  std::map<std::string, PemPair> pairs = {{"ES256", PairOnCurve("P-256")},
                                          {"ES384", PairOnCurve("P-384")},
                                          {"ES512", PairOnCurve("P-521")},
                                          {"EdDSA", PemPair(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"))}};
  for (const char* method : {"HS256", "HS384", "HS512", "RS256", "RS384", "RS512", "PS256", "PS384", "PS512"})
    pairs.emplace(method, rsa);
  for (const auto& [signer, pair] : pairs) {
    const std::string token =
        EncodeJwt({.user = "ann", .revision = 7}, *SigningKey::Parse(signer, pair.secret, pair.known));
    for (const auto& [verifier, other] : pairs) {
      const auto key = SigningKey::Parse(verifier, verifier[0] == 'H' ? other.secret : "", other.known);
      EXPECT_EQ(DecodeJwt(token, *key).value_or(Claims()).user, signer == verifier ? "ann" : "")
          << signer << " " << verifier;
    }
  }
  EXPECT_FALSE(SigningKey::Parse("none", rsa.secret, "").ok());
  EXPECT_FALSE(SigningKey::Parse("HS256", rsa.known, "").ok());
  EXPECT_FALSE(SigningKey::Parse("ES256", rsa.secret, "").ok());
  EXPECT_FALSE(SigningKey::Parse("ES256", PairOnCurve("P-256").secret, PairOnCurve("P-256").known).ok());
}

TEST(JwtTest, MalformedTokensAreRefusedThoughSigned) {
  const SigningKey key = *SigningKey::Parse("HS256", "secret", "");
  const std::string header = R"({"alg":"HS256"})";
  const std::string claims = R"({"username":"ann","revision":2})";
  const std::string good = JwtOf(header, claims, key);
  EXPECT_TRUE(DecodeJwt(good, key).has_value());
  for (const std::string& token :
       {JwtOf(R"({"alg":"none"})", claims, key), JwtOf("[]", claims, key), JwtOf(header, "{", key),
        JwtOf(header, R"({"username":1,"revision":2})", key), JwtOf(header, R"({"username":"ann"})", key),
        JwtOf(header, R"({"username":"ann","revision":2,"exp":"never"})", key),
        JwtOf(header, claims + std::string(kTokenBytesMax, ' '), key), good.substr(0, good.rfind('.') + 1), good + ".",
        good + "=", std::string("..")}) {
    EXPECT_FALSE(DecodeJwt(token, key).has_value()) << token.substr(0, 100);
  }
}

TEST(TokenOptionsTest, MistakesAreNamed) {
  for (const auto& [flag, said] : std::map<std::string, std::string>{{"jtw", "write 'simple'"},
                                                                     {"jwt", "sign-method ''"},
                                                                     {"jwt,sign-method=RS256", "no key"},
                                                                     {"jwt,tll=5m", "'tll'"},
                                                                     {"jwt,ttl=soon", "'soon'"},
                                                                     {"jwt,priv-key=/no/such", "/no/such: "}}) {
    EXPECT_THAT(ReadTokenOptions(flag, absl::Minutes(5)).status().ToString(), ::testing::HasSubstr(said));
  }
}

class SimpleTokenTest : public ::testing::Test {
 protected:
  SimpleTokenTest() {
    auth::Settings settings = book_.settings();
    settings.add_token_keys(*issuer_.MissingKey(book_));
    book_.SetSettings(settings);
  }
  Tokens Member(absl::Duration ahead = {}, uint64_t cluster = 1) {
    return {{}, cluster, [this, ahead] { return now_ + ahead; }};
  }

  absl::Time now_ = absl::FromUnixSeconds(1800000000);
  storage::AuthBook book_;
  Tokens issuer_ = Member();
  const std::string token_ = *issuer_.Issue("ann", 1);
};

TEST_F(SimpleTokenTest, UseExtendsItsLife) {
  for (int i = 0; i < 5; ++i) {
    now_ += absl::Minutes(4);
    EXPECT_NE(issuer_.Identify(token_, book_), nullptr);
  }
  now_ += absl::Minutes(5);
  EXPECT_EQ(issuer_.Identify(token_, book_), nullptr);
}

TEST_F(SimpleTokenTest, ClocksMayDifferByLessThanItsLife) {
  EXPECT_NE(Member(absl::Minutes(4)).Identify(token_, book_), nullptr);
  EXPECT_NE(Member(-absl::Minutes(4)).Identify(token_, book_), nullptr);
  EXPECT_EQ(Member(absl::Minutes(6)).Identify(token_, book_), nullptr);
}

TEST_F(SimpleTokenTest, NoPartCanBeChanged) {
  for (size_t i = 0; i < token_.size(); ++i) {
    std::string changed = token_;
    changed[i] = changed[i] == 'A' ? 'B' : 'A';
    EXPECT_EQ(issuer_.Identify(changed, book_), nullptr) << i;
    EXPECT_EQ(issuer_.Identify(token_.substr(0, i), book_), nullptr) << i;
  }
  EXPECT_EQ(Member({}, /*cluster=*/2).Identify(token_, book_), nullptr);
  EXPECT_EQ(issuer_.Identify(*Member().Issue("ann", 1), book_), nullptr) << "its key is not in the state";
}

}  // namespace
}  // namespace keel::server
