#include "certificate/openssl.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <ctime>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace keel {

std::string TakeOpenSslErrors() {
  std::string text;
  while (const unsigned long error = ERR_get_error()) {
    const char* const reason = ERR_reason_error_string(error);
    absl::StrAppend(&text, text.empty() ? "" : "; ", reason != nullptr ? reason : "unknown error");
  }
  return text;
}

OpenSslPtr<BIO> OpenBytes(const std::string& bytes) {
  return OpenSslPtr<BIO>(BIO_new_mem_buf(bytes.data(), static_cast<int>(bytes.size())));
}

int RefusePassphrase(char*, int, int, void*) { return -1; }

absl::StatusOr<std::vector<OpenSslPtr<X509>>> FindCertificates(const std::string& pem) {
  ERR_clear_error();
  const OpenSslPtr<BIO> bio = OpenBytes(pem);
  std::vector<OpenSslPtr<X509>> certificates;
  while (X509* const certificate = PEM_read_bio_X509(bio.get(), nullptr, &RefusePassphrase, nullptr)) {
    certificates.emplace_back(certificate);
  }
  const unsigned long error = ERR_peek_last_error();
  const bool at_end = ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
  const std::string why = TakeOpenSslErrors();
  if (!at_end) return absl::InvalidArgumentError(absl::StrCat("holds a damaged certificate: ", why));
  return certificates;
}

absl::StatusOr<std::vector<OpenSslPtr<X509>>> ParseCertificates(const std::string& pem) {
  absl::StatusOr<std::vector<OpenSslPtr<X509>>> certificates = FindCertificates(pem);
  if (!certificates.ok() || !certificates->empty()) return certificates;
  return absl::InvalidArgumentError(absl::StrContains(pem, "PRIVATE KEY-----")
                                        ? "holds a private key and no certificate"
                                        : "holds no certificate in PEM format");
}

OpenSslPtr<EVP_PKEY> FindPrivateKey(const std::string& pem) {
  OpenSslPtr<EVP_PKEY> key(PEM_read_bio_PrivateKey(OpenBytes(pem).get(), nullptr, &RefusePassphrase, nullptr));
  ERR_clear_error();
  return key;
}

absl::StatusOr<OpenSslPtr<EVP_PKEY>> ParsePrivateKey(const std::string& pem) {
  OpenSslPtr<EVP_PKEY> key = FindPrivateKey(pem);
  if (key != nullptr) return key;
  return absl::InvalidArgumentError(absl::StrContains(pem, "ENCRYPTED") ? "holds a private key with a passphrase"
                                                                        : "holds no private key in PEM format");
}

absl::Time TimeOf(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return absl::InfinitePast();
  return absl::FromTM(parts, absl::UTCTimeZone());
}

std::string AddressOf(const ASN1_OCTET_STRING* bytes) {
  constexpr int kIpv4Bytes = 4;
  constexpr int kIpv6Bytes = 16;
  const int size = ASN1_STRING_length(bytes);
  if (size != kIpv4Bytes && size != kIpv6Bytes) return "";
  char text[INET6_ADDRSTRLEN] = "";
  inet_ntop(size == kIpv4Bytes ? AF_INET : AF_INET6, ASN1_STRING_get0_data(bytes), text, sizeof text);
  return text;
}

std::string TextOf(const X509_NAME* name) {
  return WrittenBy([&](BIO* bio) { X509_NAME_print_ex(bio, name, 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB); });
}

}  // namespace keel
