#pragma once

// Reads and matches the hosts that a certificate is valid for.

#include <string>
#include <vector>

using X509 = struct x509_st;

namespace keel::server {

// Ignores the common name when matching host names, as current clients do.
inline constexpr unsigned int kHostFlags = 0x20 | 0x04;  // X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, _NO_PARTIAL_WILDCARDS

struct CertificateNames {
  std::vector<std::string> hosts;      // "db1.example.org", "*.example.org"
  std::vector<std::string> addresses;  // "10.0.0.1", "::1"

  bool empty() const { return hosts.empty() && addresses.empty(); }
  std::string ToString() const;  // Returns a list such as "db1.example.org, 10.0.0.1", or "no host" if empty.
};

// Returns the subject's alternative names.
CertificateNames NamesOf(const X509* certificate);
// Whether the certificate is valid for `host`, a name or an IP address.
bool IsFor(const X509* certificate, const std::string& host);
// Returns the subject's last common name in UTF-8, or an empty string if it has none.
std::string CommonNameOf(const X509* certificate);

}  // namespace keel::server
