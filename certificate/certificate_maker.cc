#include "certificate/certificate_maker.h"

#include <openssl/ec.h>
#include <openssl/objects.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#include <array>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "certificate/openssl.h"
#include "certificate/trust.h"

namespace keel {
namespace {

constexpr int kSerialBits = 127;

absl::Status Failed(const char* what) {
  return absl::InternalError(absl::StrCat("cannot make a certificate: ", what, ": ", TakeOpenSslErrors()));
}

struct Issuer {
  OpenSslPtr<X509> certificate;
  OpenSslPtr<EVP_PKEY> key;
};

absl::StatusOr<Issuer> ReadIssuer(const KeyPair& pair) {
  KEEL_ASSIGN_OR_RETURN(std::vector<OpenSslPtr<X509>> certificates, ParseCertificates(pair.certificate));
  Issuer issuer{.certificate = std::move(certificates.front())};
  KEEL_ASSIGN_OR_RETURN(issuer.key, ParsePrivateKey(pair.key));
  if (X509_check_private_key(issuer.certificate.get(), issuer.key.get()) == 1) return issuer;
  TakeOpenSslErrors();
  return absl::InvalidArgumentError("the issuer's private key does not belong to its certificate");
}

// Returns the digest to sign with, or null for keys that take none, such as Ed25519.
const EVP_MD* DigestFor(EVP_PKEY* key) {
  const bool takes_none = EVP_PKEY_is_a(key, "ED25519") == 1 || EVP_PKEY_is_a(key, "ED448") == 1;
  return takes_none ? nullptr : EVP_sha256();
}

void SetTime(ASN1_TIME* field, absl::Time time) { ASN1_TIME_set(field, absl::ToTimeT(time)); }

bool AddExtension(X509* certificate, X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const OpenSslPtr<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
  return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
}

std::string AlternativeNames(const std::vector<std::string>& hosts) {
  return absl::StrJoin(hosts, ",", [](std::string* out, const std::string& host) {
    const OpenSslPtr<ASN1_OCTET_STRING> address(a2i_IPADDRESS(host.c_str()));
    absl::StrAppend(out, address != nullptr ? "IP:" : "DNS:", host);
  });
}

bool AddExtensions(const CertificateRequest& request, X509* made, X509* issuer) {
  bool added = AddExtension(made, issuer, NID_basic_constraints,
                            request.is_authority ? "critical,CA:TRUE" : "critical,CA:FALSE") &&
               AddExtension(made, issuer, NID_key_usage,
                            request.is_authority ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
               AddExtension(made, issuer, NID_subject_key_identifier, "hash");
  // The key identifier tells apart two trusted authorities that have the same name.
  if (issuer != made && X509_get0_subject_key_id(issuer) != nullptr) {
    added = added && AddExtension(made, issuer, NID_authority_key_identifier, "keyid");
  }
  if (!added || request.is_authority) return added;
  if (request.is_client_only && !AddExtension(made, issuer, NID_netscape_comment, kClientMark)) return false;
  return AddExtension(made, issuer, NID_ext_key_usage,
                      request.is_client_only ? "clientAuth" : "serverAuth,clientAuth") &&
         (request.hosts.empty() || AddExtension(made, issuer, NID_subject_alt_name, AlternativeNames(request.hosts)));
}

bool AddName(X509_NAME* name, const char* field, const std::string& value) {
  return value.empty() ||
         X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8, reinterpret_cast<const unsigned char*>(value.data()),
                                    static_cast<int>(value.size()), -1, 0) == 1;
}

}  // namespace

absl::StatusOr<KeyPair> MakeCertificate(const CertificateRequest& request, const KeyPair* issuer) {
  Issuer signer;
  if (issuer != nullptr) {
    KEEL_ASSIGN_OR_RETURN(signer, ReadIssuer(*issuer));
  }
  const OpenSslPtr<EVP_PKEY> key =
      request.key.empty() ? OpenSslPtr<EVP_PKEY>(EVP_EC_gen(request.curve.c_str())) : FindPrivateKey(request.key);
  const OpenSslPtr<X509> certificate(X509_new());
  const OpenSslPtr<BIGNUM> serial(BN_new());
  X509* const made = certificate.get();
  const bool has_serial = BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1;
  if (key == nullptr || made == nullptr || !has_serial) return Failed("key");
  BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(made));
  X509_set_version(made, X509_VERSION_3);
  SetTime(X509_getm_notBefore(made), request.not_before);
  SetTime(X509_getm_notAfter(made), request.not_after);
  X509_set_pubkey(made, key.get());
  if (!AddName(X509_get_subject_name(made), "O", request.organization) ||
      !AddName(X509_get_subject_name(made), "CN", request.common_name)) {
    return Failed("name");
  }
  X509* const by = issuer == nullptr ? made : signer.certificate.get();
  X509_set_issuer_name(made, X509_get_subject_name(by));
  if (!AddExtensions(request, made, by)) return Failed("extensions");
  EVP_PKEY* const signing = issuer == nullptr ? key.get() : signer.key.get();
  if (X509_sign(made, signing, DigestFor(signing)) == 0) return Failed("signature");
  return KeyPair{.certificate = PemOf(made), .key = PemOf(key.get())};
}

absl::StatusOr<std::string> MakeRevocationList(const KeyPair& issuer, const std::vector<std::string>& certificates,
                                               absl::Time now, absl::Time next_update) {
  KEEL_ASSIGN_OR_RETURN(const Issuer signer, ReadIssuer(issuer));
  const OpenSslPtr<X509_CRL> list(X509_CRL_new());
  const OpenSslPtr<ASN1_TIME> time(ASN1_TIME_new());
  X509_CRL_set_version(list.get(), X509_CRL_VERSION_2);
  X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(signer.certificate.get()));
  SetTime(time.get(), now);
  X509_CRL_set1_lastUpdate(list.get(), time.get());
  for (const std::string& text : certificates) {
    KEEL_ASSIGN_OR_RETURN(const std::vector<OpenSslPtr<X509>> revoked, ParseCertificates(text));
    X509_REVOKED* const entry = X509_REVOKED_new();
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(revoked.front().get()));
    X509_REVOKED_set_revocationDate(entry, time.get());
    X509_CRL_add0_revoked(list.get(), entry);
  }
  SetTime(time.get(), next_update);
  X509_CRL_set1_nextUpdate(list.get(), time.get());
  X509_CRL_sort(list.get());
  if (X509_CRL_sign(list.get(), signer.key.get(), DigestFor(signer.key.get())) == 0) return Failed("signature");
  return WrittenBy([&](BIO* bio) { PEM_write_bio_X509_CRL(bio, list.get()); });
}

absl::StatusOr<KeyPair> DeriveAuthority(const std::string& secret) {
  // Members of all versions must derive the same key, so these parameters never change.
  constexpr unsigned char kSalt[] = "keel join secret 1";
  constexpr int kIterations = 100000;
  std::array<unsigned char, 32> seed{};
  if (PKCS5_PBKDF2_HMAC(secret.data(), static_cast<int>(secret.size()), kSalt, sizeof kSalt - 1, kIterations,
                        EVP_sha256(), seed.size(), seed.data()) != 1)
    return Failed("key");
  const OpenSslPtr<EVP_PKEY> key(EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, seed.data(), seed.size()));
  if (key == nullptr) return Failed("key");
  return MakeCertificate({.common_name = "Keel join secret",
                          .is_authority = true,
                          .not_before = kDerivedFrom,
                          .not_after = kDerivedUntil,
                          .key = PemOf(key.get())},
                         /*issuer=*/nullptr);
}

absl::StatusOr<std::string> MakePkcs12(const KeyPair& pair, const std::string& name, const std::string& password) {
  KEEL_ASSIGN_OR_RETURN(const Issuer owner, ReadIssuer(pair));
  const std::unique_ptr<PKCS12, void (*)(PKCS12*)> bundle(
      PKCS12_create(password.c_str(), name.c_str(), owner.key.get(), owner.certificate.get(), nullptr, 0, 0, 0, 0, 0),
      PKCS12_free);
  if (bundle == nullptr) return Failed("PKCS #12");
  return WrittenBy([&](BIO* bio) { i2d_PKCS12_bio(bio, bundle.get()); });
}

}  // namespace keel
