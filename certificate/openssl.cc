#include "certificate/openssl.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <ctime>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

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

std::string TidyPem(const std::string& pem) {
  std::string tidy;
  bool follows_header = false;  // An empty line separates headers such as "Proc-Type: 4" from the data.
  for (absl::string_view line : absl::StrSplit(pem, '\n')) {
    line = absl::StripAsciiWhitespace(absl::StripPrefix(line, "\xef\xbb\xbf"));
    if (!line.empty() || follows_header) absl::StrAppend(&tidy, line, "\n");
    follows_header = absl::StrContains(line, ':');
  }
  return tidy;
}

std::string PemOf(const X509* certificate) {
  return WrittenBy([&](BIO* bio) { PEM_write_bio_X509(bio, certificate); });
}

std::string PemOf(const EVP_PKEY* key) {
  return WrittenBy([&](BIO* bio) { PEM_write_bio_PrivateKey(bio, key, nullptr, nullptr, 0, nullptr, nullptr); });
}

absl::StatusOr<std::vector<OpenSslPtr<X509>>> FindCertificates(const std::string& pem) {
  ERR_clear_error();
  const std::string tidy = TidyPem(pem);
  const OpenSslPtr<BIO> bio = OpenBytes(tidy);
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
  const std::string tidy = TidyPem(pem);
  const OpenSslPtr<BIO> bio = OpenBytes(tidy);
  OpenSslPtr<EVP_PKEY> key;
  char* label = nullptr;
  char* headers = nullptr;
  unsigned char* der = nullptr;
  for (long size = 0; key == nullptr && PEM_read_bio(bio.get(), &label, &headers, &der, &size) == 1;) {
    const unsigned char* rest = der;
    const bool is_plain_key =
        absl::EndsWith(label, "PRIVATE KEY") && !absl::StrContains(absl::StrCat(label, headers), "ENCRYPTED");
    if (is_plain_key) key.reset(d2i_AutoPrivateKey(nullptr, &rest, size));
    OPENSSL_free(label);
    OPENSSL_free(headers);
    OPENSSL_clear_free(der, static_cast<size_t>(size));
  }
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

const ASN1_STRING* LastCommonName(const X509_NAME* name) {
  const ASN1_STRING* last = nullptr;
  for (int at = X509_NAME_get_index_by_NID(name, NID_commonName, -1); at >= 0;
       at = X509_NAME_get_index_by_NID(name, NID_commonName, at)) {
    last = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at));
  }
  return last;
}

std::string TextOf(const X509_NAME* name) {
  return WrittenBy([&](BIO* bio) { X509_NAME_print_ex(bio, name, 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB); });
}

}  // namespace keel
