#pragma once

// Whom a certificate is for.

#include <string>
#include <vector>

using X509 = struct x509_st;

namespace keel::server {

// How names are compared with those of a certificate: as programs do today, which ignore the common name.
inline constexpr unsigned int kHostFlags = 0x20 | 0x04;  // X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, _NO_PARTIAL_WILDCARDS

struct CertificateNames {
  std::vector<std::string> hosts;      // "db1.example.org", "*.example.org"
  std::vector<std::string> addresses;  // "10.0.0.1", "::1"

  bool empty() const { return hosts.empty() && addresses.empty(); }
  std::string ToString() const;  // "db1.example.org, 10.0.0.1"; "no host"
};

// Of the subject's alternative names.
CertificateNames NamesOf(const X509* certificate);
// Whether it is for `host`, a name or an address.
bool IsFor(const X509* certificate, const std::string& host);
// Returns the subject's last common name in UTF-8, or an empty text.
std::string CommonNameOf(const X509* certificate);

}  // namespace keel::server
