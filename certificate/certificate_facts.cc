#include "certificate/certificate_facts.h"

#include <cstdint>
#include <utility>

#include "base/status_macros.h"
#include "certificate/openssl.h"
#include "certificate/trust.h"

namespace keel {
namespace {

// Escapes control characters, because the text comes from the certificate's maker and goes to a terminal.
std::string Printable(const ASN1_STRING* text) {
  return WrittenBy(
      [&](BIO* bio) { ASN1_STRING_print_ex(bio, text, ASN1_STRFLGS_ESC_CTRL | ASN1_STRFLGS_UTF8_CONVERT); });
}

std::string NameOf(const X509_NAME* name) {
  const ASN1_STRING* const common = LastCommonName(name);
  return common != nullptr ? Printable(common) : TextOf(name);
}

std::vector<std::string> HostsOf(const X509* certificate) {
  std::vector<std::string> hosts;
  const OpenSslPtr<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_DNS) hosts.push_back(Printable(name->d.dNSName));
    if (name->type != GEN_IPADD) continue;
    if (std::string address = AddressOf(name->d.iPAddress); !address.empty()) hosts.push_back(std::move(address));
  }
  return hosts;
}

CertificateFacts FactsOf(X509* certificate) {
  CertificateFacts facts{.name = NameOf(X509_get_subject_name(certificate)),
                         .issuer = NameOf(X509_get_issuer_name(certificate)),
                         .hosts = HostsOf(certificate),
                         .not_before = TimeOf(X509_get0_notBefore(certificate)),
                         .not_after = TimeOf(X509_get0_notAfter(certificate)),
                         .is_authority = X509_check_ca(certificate) != 0,
                         .is_server = MayBeUsedAs(certificate, TlsSide::kServer),
                         .is_client = MayBeUsedAs(certificate, TlsSide::kClient)};
  TakeOpenSslErrors();  // Discards the errors about missing extensions.
  return facts;
}

}  // namespace

absl::StatusOr<std::vector<CertificateFacts>> ReadCertificates(const std::string& pem) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<OpenSslPtr<X509>> certificates, ParseCertificates(pem));
  std::vector<CertificateFacts> facts;
  facts.reserve(certificates.size());
  for (const OpenSslPtr<X509>& certificate : certificates) facts.push_back(FactsOf(certificate.get()));
  return facts;
}

absl::Status CheckKeyBelongs(const std::string& certificate_pem, const std::string& key_pem) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<OpenSslPtr<X509>> certificates, ParseCertificates(certificate_pem));
  KEEL_ASSIGN_OR_RETURN(const OpenSslPtr<EVP_PKEY> key, ParsePrivateKey(key_pem));
  const bool belongs = X509_check_private_key(certificates.front().get(), key.get()) == 1;
  TakeOpenSslErrors();
  return belongs ? absl::OkStatus() : absl::InvalidArgumentError("does not belong to the certificate");
}

}  // namespace keel
