#include "server/transport/net/certificate_names.h"

#include <openssl/x509v3.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "certificate/openssl.h"

namespace keel::server {
namespace {

static_assert(kHostFlags == (X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS));

std::string BytesOf(const ASN1_STRING* bytes) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(bytes)), static_cast<size_t>(ASN1_STRING_length(bytes))};
}

}  // namespace

std::string CertificateNames::ToString() const {
  if (empty()) return "no host";
  const char* const between = hosts.empty() || addresses.empty() ? "" : ", ";
  return absl::StrCat(absl::StrJoin(hosts, ", "), between, absl::StrJoin(addresses, ", "));
}

CertificateNames NamesOf(const X509* certificate) {
  CertificateNames names;
  const OpenSslPtr<GENERAL_NAMES> found(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(found.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(found.get(), i);
    if (name->type == GEN_DNS) names.hosts.push_back(BytesOf(name->d.dNSName));
    if (name->type == GEN_IPADD) names.addresses.push_back(AddressOf(name->d.iPAddress));
  }
  return names;
}

bool IsFor(const X509* certificate, const std::string& host) {
  auto* const changed = const_cast<X509*>(certificate);  // OpenSSL may cache parsed fields in the certificate.
  return X509_check_ip_asc(changed, host.c_str(), 0) == 1 ||
         X509_check_host(changed, host.data(), host.size(), kHostFlags, nullptr) == 1;
}

std::string CommonNameOf(const X509* certificate) {
  const ASN1_STRING* const name = LastCommonName(X509_get_subject_name(certificate));
  unsigned char* utf8 = nullptr;
  const int size = name == nullptr ? 0 : ASN1_STRING_to_UTF8(&utf8, name);
  std::string text = size > 0 ? std::string(utf8, utf8 + size) : "";
  OPENSSL_free(utf8);
  return text;
}

}  // namespace keel::server
