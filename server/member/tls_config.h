#pragma once

// What a member's flags say of TLS (docs/tls.md, "Flags").

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/url.h"
#include "server/transport/net/tls_context.h"
#include "server/transport/net/tls_source.h"

namespace keel::server {

struct TlsConfig {
  TlsOptions files;       // With what else differs between ports.
  bool auto_tls = false;  // A certificate that the member makes for itself, and that nobody can verify.
  // Instead of the pair of `files` when this member is the client.
  std::string client_cert_file;
  std::string client_key_file;

  bool any_certificate() const { return auto_tls || !files.cert_file.empty() || !files.key_file.empty(); }
};

// For all ports alike.
struct TlsLimits {
  std::vector<std::string> cipher_suites;
  TlsVersion min_version = TlsVersion::k12;
  TlsVersion max_version = TlsVersion::kDefault;
  int self_signed_years = 1;
  bool keeps_connections = false;  // See TlsOptions.
};

// Whether `urls`, the value of `url_flag`, can be served: kInvalidArgument names the flags that are missing or do not
// go together. `prefix` is that of the port's TLS flags: "" or "peer-".
absl::Status CheckTls(const TlsConfig& tls, const std::string& prefix, const std::string& url_flag,
                      const std::vector<Url>& urls);
// A URL without TLS is served as it says, also when there are certificates, which may not be what was meant.
void WarnOfUnusedCertificates(const TlsConfig& tls, const std::string& url_flag, const std::vector<Url>& urls);
absl::Status CheckTlsLimits(const TlsLimits& limits);

// Reads the files. With auto_tls, makes them first below `fixtures_dir`, for the hosts of `urls`.
absl::StatusOr<std::shared_ptr<TlsSource>> OpenTls(const TlsConfig& tls, const TlsLimits& limits,
                                                   const std::string& endpoint, const std::string& fixtures_dir,
                                                   const std::vector<Url>& urls);

// How this member calls others whose URLs ask for TLS: `endpoint` is for the log. Null: nothing is set. With auto_tls
// alone any certificate will do, since nobody could verify them.
absl::StatusOr<std::shared_ptr<TlsSource>> OpenCallerTls(const TlsConfig& tls, const TlsLimits& limits,
                                                         const std::string& endpoint);

}  // namespace keel::server
