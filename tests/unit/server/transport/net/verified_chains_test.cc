#include "server/transport/net/verified_chains.h"

#include <gtest/gtest.h>

#include "certificate/certificate_maker.h"
#include "certificate/openssl.h"

namespace keel::server {
namespace {

class VerifiedChainsTest : public testing::Test {
 protected:
  static absl::Time Day(int day) { return absl::FromUnixSeconds(1'700'000'000) + absl::Hours(24) * day; }
  static KeyPair Make(int from, int until, const KeyPair* issuer) {
    return *MakeCertificate({.common_name = issuer == nullptr ? "authority" : "client",
                             .is_authority = issuer == nullptr,
                             .not_before = Day(from),
                             .not_after = Day(until)},
                            issuer);
  }

  enum Result { kRefused, kVerified, kCached };
  Result Present(const KeyPair& client, int day) {
    const auto leaf = ParseCertificates(client.certificate);
    X509_STORE* const trusted = X509_STORE_new();
    X509_STORE_add_cert(trusted, ParseCertificates(authority_.certificate)->front().get());
    X509_STORE_CTX* const store = X509_STORE_CTX_new();
    X509_STORE_CTX_init(store, trusted, leaf->front().get(), nullptr);
    X509_STORE_CTX_set_time(store, 0, absl::ToTimeT(Day(day)));
    Result result = kRefused;
    if (chains_.Verify(store, Day(day))) result = X509_STORE_CTX_get0_chain(store) == nullptr ? kCached : kVerified;
    X509_STORE_CTX_free(store);
    X509_STORE_free(trusted);
    return result;
  }

  const KeyPair authority_ = Make(0, 20, nullptr);
  VerifiedChains chains_;
};

TEST_F(VerifiedChainsTest, AChainIsCachedWhileAllItsCertificatesAreValid) {
  const KeyPair brief = Make(5, 10, &authority_);
  EXPECT_EQ(Present(brief, 6), kVerified);
  EXPECT_EQ(Present(brief, 9), kCached);
  EXPECT_EQ(Present(brief, 4), kRefused);
  EXPECT_EQ(Present(brief, 11), kRefused);
  const KeyPair outlives_authority = Make(5, 30, &authority_);
  EXPECT_EQ(Present(outlives_authority, 6), kVerified);
  EXPECT_EQ(Present(outlives_authority, 21), kRefused);
}

TEST_F(VerifiedChainsTest, TheSameNamesFromAnotherAuthorityAreRefusedEveryTime) {
  EXPECT_EQ(Present(Make(5, 10, &authority_), 6), kVerified);
  const KeyPair other = Make(0, 20, nullptr);
  const KeyPair stranger = Make(5, 10, &other);
  EXPECT_EQ(Present(stranger, 6), kRefused);
  EXPECT_EQ(Present(stranger, 6), kRefused);
}

}  // namespace
}  // namespace keel::server
