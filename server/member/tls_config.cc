#include "server/member/tls_config.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/transport/net/self_signed.h"

namespace keel::server {
namespace {

absl::Status Bad(const std::string& why) { return absl::InvalidArgumentError(why); }

absl::Status CheckPair(const std::string& cert_flag, const std::string& cert_file, const std::string& key_flag,
                       const std::string& key_file) {
  if (cert_file.empty() == key_file.empty()) return absl::OkStatus();
  const std::string& missing = cert_file.empty() ? cert_flag : key_flag;
  const std::string& given = cert_file.empty() ? key_flag : cert_flag;
  return Bad(absl::StrCat("--", given, " needs --", missing, " beside it"));
}

TlsOptions Limited(TlsOptions options, const TlsLimits& limits) {
  options.cipher_suites = limits.cipher_suites;
  options.min_version = limits.min_version;
  options.max_version = limits.max_version;
  options.keeps_connections = limits.keeps_connections;
  return options;
}

}  // namespace

absl::Status CheckTls(const TlsConfig& tls, const std::string& prefix, const std::string& url_flag,
                      const std::vector<Url>& urls) {
  const std::string cert_flag = prefix + "cert-file";
  const std::string key_flag = prefix + "key-file";
  KEEL_RETURN_IF_ERROR(CheckPair(cert_flag, tls.files.cert_file, key_flag, tls.files.key_file));
  KEEL_RETURN_IF_ERROR(
      CheckPair(prefix + "client-cert-file", tls.client_cert_file, prefix + "client-key-file", tls.client_key_file));
  for (const Url& url : urls) {
    if (url.is_tls() && !tls.any_certificate()) {
      return Bad(absl::StrCat("--", url_flag, "=", url.ToString(), " asks for TLS; set --", cert_flag, " and --",
                              key_flag, ", or --", prefix, "auto-tls"));
    }
  }
  return absl::OkStatus();
}

void WarnOfUnusedCertificates(const TlsConfig& tls, const std::string& url_flag, const std::vector<Url>& urls) {
  for (const Url& url : urls) {
    if (url.is_tls() || !tls.any_certificate()) continue;
    KEEL_LOG_WARN("a URL without TLS is served as plain text, although there are certificates; write https://",
                  {{"flag", url_flag}, {"address", url.ToString()}});
  }
}

absl::Status CheckTlsLimits(const TlsLimits& limits) {
  if (limits.min_version == TlsVersion::kDefault) return Bad("--tls-min-version must be TLS1.2 or TLS1.3");
  if (limits.min_version == TlsVersion::k13 && limits.max_version == TlsVersion::k12) {
    return Bad("--tls-min-version=TLS1.3 is above --tls-max-version=TLS1.2");
  }
  if (limits.min_version == TlsVersion::k13 && !limits.cipher_suites.empty()) {
    return Bad("--cipher-suites cannot be chosen for TLS 1.3; remove it, or allow TLS 1.2 by --tls-min-version");
  }
  for (const std::string& name : limits.cipher_suites) KEEL_RETURN_IF_ERROR(CheckCipherSuite(name));
  if (limits.self_signed_years < 1 || limits.self_signed_years > 100) {
    return Bad(absl::StrCat("--self-signed-cert-validity=", limits.self_signed_years, " must be 1 to 100 years"));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<TlsSource>> OpenTls(const TlsConfig& tls, const TlsLimits& limits,
                                                   const std::string& endpoint, const std::string& fixtures_dir,
                                                   const std::vector<Url>& urls) {
  TlsOptions options = Limited(tls.files, limits);
  if (options.cert_file.empty()) {
    std::vector<std::string> hosts = {"localhost"};
    for (const Url& url : urls) {
      const bool known = std::find(hosts.begin(), hosts.end(), url.host) != hosts.end();
      if (!url.host.empty() && !known) hosts.push_back(url.host);
    }
    KEEL_RETURN_IF_ERROR(EnsureSelfSigned(fixtures_dir, hosts, limits.self_signed_years));
    options.cert_file = fixtures_dir + "/cert.pem";
    options.key_file = fixtures_dir + "/key.pem";
  }
  return TlsSource::Create(endpoint, options);
}

absl::StatusOr<std::shared_ptr<TlsSource>> OpenCallerTls(const TlsConfig& tls, const TlsLimits& limits,
                                                         const std::string& endpoint) {
  if (!tls.any_certificate() && tls.client_cert_file.empty() && tls.files.trusted_ca_file.empty()) return nullptr;
  TlsOptions options = Limited(tls.files, limits);
  options.role = TlsRole::kClient;
  if (!tls.client_cert_file.empty()) {
    options.cert_file = tls.client_cert_file;
    options.key_file = tls.client_key_file;
  }
  options.accepts_any_server = tls.auto_tls && tls.files.cert_file.empty() && tls.files.trusted_ca_file.empty();
  return TlsSource::Create(endpoint, options);
}

}  // namespace keel::server
