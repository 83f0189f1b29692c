#pragma once

// A member's TLS flags (docs/tls.md, "Flags").

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/url.h"
#include "server/transport/net/tls_context.h"
#include "server/transport/net/tls_source.h"

namespace keel::server {

struct TlsConfig {
  TlsOptions files;       // The files, and the other settings of one port.
  bool auto_tls = false;  // The member makes a self-signed certificate.
  // If set, this pair replaces the one in `files` when the member dials others.
  std::string client_cert_file;
  std::string client_key_file;

  bool any_certificate() const { return auto_tls || !files.cert_file.empty() || !files.key_file.empty(); }
};

// The settings that all ports share.
struct TlsLimits {
  std::vector<std::string> cipher_suites;
  TlsVersion min_version = TlsVersion::k12;
  TlsVersion max_version = TlsVersion::kDefault;
  int self_signed_years = 1;
  bool keeps_connections = false;  // Connections stay open when their certificate expires or is revoked.
};

// Checks that the TLS flags can serve `urls`, the value of `url_flag`. Returns kInvalidArgument naming any missing or
// conflicting flags. `prefix` is "" for the client flags and "peer-" for the peer flags.
absl::Status CheckTls(const TlsConfig& tls, const std::string& prefix, const std::string& url_flag,
                      const std::vector<Url>& urls);
// Warns if certificates are configured for a URL without TLS, which is served in plain text all the same.
void WarnOfUnusedCertificates(const TlsConfig& tls, const std::string& url_flag, const std::vector<Url>& urls);
absl::Status CheckTlsLimits(const TlsLimits& limits);

// Loads the TLS files. With auto_tls, it first creates a self-signed certificate for `urls` under `fixtures_dir`.
absl::StatusOr<std::shared_ptr<TlsSource>> OpenTls(const TlsConfig& tls, const TlsLimits& limits,
                                                   const std::string& endpoint, const std::string& fixtures_dir,
                                                   const std::vector<Url>& urls);

// Returns the TLS settings for dialling other members, or null if none are configured. `endpoint` names the port in the
// log. With auto_tls alone any certificate is accepted, because none can be verified.
absl::StatusOr<std::shared_ptr<TlsSource>> OpenCallerTls(const TlsConfig& tls, const TlsLimits& limits,
                                                         const std::string& endpoint);

}  // namespace keel::server
