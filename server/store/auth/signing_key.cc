#include "server/store/auth/signing_key.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "certificate/openssl.h"

namespace keel::server {
namespace {

constexpr char kEdDsa[] = "EdDSA";
constexpr const char* kSignMethods[] = {"HS256", "HS384", "HS512", "RS256", "RS384", "RS512", "PS256",
                                        "PS384", "PS512", "ES256", "ES384", "ES512", kEdDsa};

using DigestContext = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;
using EcdsaSignature = std::unique_ptr<ECDSA_SIG, decltype(&ECDSA_SIG_free)>;

const unsigned char* Unsigned(std::string_view bytes) { return reinterpret_cast<const unsigned char*>(bytes.data()); }
unsigned char* Writable(std::string* bytes) { return reinterpret_cast<unsigned char*>(bytes->data()); }

OpenSslPtr<EVP_PKEY> FindPublicKey(const std::string& pem) {
  OpenSslPtr<EVP_PKEY> key(PEM_read_bio_PUBKEY(OpenBytes(pem).get(), nullptr, &RefusePassphrase, nullptr));
  const auto certificates = ParseCertificates(pem);
  if (key == nullptr && certificates.ok()) key.reset(X509_get_pubkey(certificates->front().get()));
  return key;
}

bool FitsMethod(const EVP_PKEY* key, const std::string& method) {
  if (method == kEdDsa) return EVP_PKEY_is_a(key, "ED25519") == 1;
  if (!method.starts_with("ES")) return EVP_PKEY_is_a(key, "RSA") == 1;
  const std::string curve_bits = method == "ES512" ? "521" : method.substr(2);
  return EVP_PKEY_is_a(key, "EC") == 1 && absl::StrCat(EVP_PKEY_get_bits(key)) == curve_bits;
}

// Returns null if the key does not fit the method.
DigestContext BeginDigest(const std::string& method, EVP_PKEY* key, bool signs) {
  DigestContext context(EVP_MD_CTX_new(), &EVP_MD_CTX_free);
  const EVP_MD* const digest = method == kEdDsa ? nullptr : EVP_get_digestbyname(("SHA" + method.substr(2)).c_str());
  EVP_PKEY_CTX* options = nullptr;
  const auto begin = signs ? &EVP_DigestSignInit : &EVP_DigestVerifyInit;
  if (key == nullptr || begin(context.get(), &options, digest, nullptr, key) != 1) {
    context.reset();
  } else if (method.starts_with("PS")) {
    EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING);
    EVP_PKEY_CTX_set_rsa_pss_saltlen(options, signs ? RSA_PSS_SALTLEN_DIGEST : RSA_PSS_SALTLEN_AUTO);
  }
  return context;
}

// OpenSSL encodes the two numbers of an ECDSA signature in DER. JWS concatenates them, each padded to this size.
int NumberBytes(const EVP_PKEY* key) { return (EVP_PKEY_get_bits(key) + 7) / 8; }

std::string EcdsaFromDer(std::string_view der, int size) {
  const unsigned char* bytes = Unsigned(der);
  const EcdsaSignature parsed(d2i_ECDSA_SIG(nullptr, &bytes, static_cast<long>(der.size())), &ECDSA_SIG_free);
  KEEL_CHECK(parsed != nullptr);
  std::string pair(2 * static_cast<size_t>(size), '\0');
  BN_bn2binpad(ECDSA_SIG_get0_r(parsed.get()), Writable(&pair), size);
  BN_bn2binpad(ECDSA_SIG_get0_s(parsed.get()), Writable(&pair) + size, size);
  return pair;
}

std::string EcdsaToDer(std::string_view pair, int size) {
  if (pair.size() != 2 * static_cast<size_t>(size)) return "";
  const EcdsaSignature parsed(ECDSA_SIG_new(), &ECDSA_SIG_free);
  ECDSA_SIG_set0(parsed.get(), BN_bin2bn(Unsigned(pair), size, nullptr),
                 BN_bin2bn(Unsigned(pair) + size, size, nullptr));
  std::string der(static_cast<size_t>(i2d_ECDSA_SIG(parsed.get(), nullptr)), '\0');
  unsigned char* out = Writable(&der);
  i2d_ECDSA_SIG(parsed.get(), &out);
  return der;
}

}  // namespace

SigningKey::SigningKey(std::string method, evp_pkey_st* key, bool can_sign)
    : method_(std::move(method)), key_(key, &EVP_PKEY_free), can_sign_(can_sign) {}

absl::StatusOr<SigningKey> SigningKey::Parse(const std::string& method, const std::string& private_key,
                                             const std::string& public_key) {
  if (std::find(std::begin(kSignMethods), std::end(kSignMethods), method) == std::end(kSignMethods)) {
    return absl::InvalidArgumentError(
        absl::StrCat("sign-method '", method, "' is not one of ", absl::StrJoin(kSignMethods, ", ")));
  }
  if (method.starts_with("HS")) {
    if (private_key.empty() || absl::StrContains(private_key, "PUBLIC KEY-----") ||
        absl::StrContains(private_key, "CERTIFICATE-----")) {
      return absl::InvalidArgumentError(absl::StrCat(method, " needs a secret in priv-key; a public key is no secret"));
    }
    return SigningKey(
        method, EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, nullptr, Unsigned(private_key), private_key.size()), true);
  }
  OpenSslPtr<EVP_PKEY> key = FindPublicKey(public_key);
  if (key == nullptr && !public_key.empty())
    return absl::InvalidArgumentError("pub-key holds no public key in PEM format");
  if (!private_key.empty()) {
    absl::StatusOr<OpenSslPtr<EVP_PKEY>> pair = ParsePrivateKey(private_key);
    if (!pair.ok()) return absl::InvalidArgumentError(absl::StrCat("priv-key ", pair.status().message()));
    if (key != nullptr && EVP_PKEY_eq(key.get(), pair->get()) != 1) {
      return absl::InvalidArgumentError("pub-key does not belong to priv-key");
    }
    key = *std::move(pair);
  }
  if (key == nullptr) return absl::InvalidArgumentError("no key is given; add priv-key=FILE or pub-key=FILE");
  SigningKey parsed(method, key.release(), !private_key.empty());
  if (!FitsMethod(parsed.key_.get(), method) || (parsed.can_sign() && parsed.Sign("trial").empty())) {
    return absl::InvalidArgumentError(absl::StrCat("the key is of another type or size than ", method, " needs"));
  }
  return parsed;
}

SigningKey SigningKey::Generate() {
  EVP_PKEY* const key = EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519");
  KEEL_CHECK(key != nullptr) << TakeOpenSslErrors();
  return {kEdDsa, key, true};
}

SigningKey SigningKey::FromRawPublicKey(std::string_view raw) {
  return {kEdDsa, EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, Unsigned(raw), raw.size()), false};
}

std::string SigningKey::RawPublicKey() const {
  size_t size = 32;
  std::string raw(size, '\0');
  KEEL_CHECK_EQ(EVP_PKEY_get_raw_public_key(key_.get(), Writable(&raw), &size), 1);
  return raw;
}

std::string SigningKey::Sign(std::string_view message) const {
  if (!can_sign_) return "";
  const DigestContext context = BeginDigest(method_, key_.get(), /*signs=*/true);
  auto size = static_cast<size_t>(std::max(EVP_PKEY_get_size(key_.get()), EVP_MAX_MD_SIZE));
  std::string signature(size, '\0');
  const bool made = context != nullptr &&
                    EVP_DigestSign(context.get(), Writable(&signature), &size, Unsigned(message), message.size()) == 1;
  ERR_clear_error();
  if (!made) return "";
  signature.resize(size);
  return method_.starts_with("ES") ? EcdsaFromDer(signature, NumberBytes(key_.get())) : signature;
}

bool SigningKey::Verify(std::string_view message, std::string_view signature) const {
  if (signature.empty()) return false;
  if (method_.starts_with("HS")) {
    const std::string expected = Sign(message);
    return expected.size() == signature.size() &&
           CRYPTO_memcmp(expected.data(), signature.data(), expected.size()) == 0;
  }
  const std::string bytes =
      method_.starts_with("ES") ? EcdsaToDer(signature, NumberBytes(key_.get())) : std::string(signature);
  const DigestContext context = BeginDigest(method_, key_.get(), /*signs=*/false);
  const bool valid = context != nullptr && EVP_DigestVerify(context.get(), Unsigned(bytes), bytes.size(),
                                                            Unsigned(message), message.size()) == 1;
  ERR_clear_error();
  return valid;
}

}  // namespace keel::server
