#include "server/member/member_tls.h"

#include <openssl/ssl.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "certificate/trust.h"
#include "server/member/layer_list.h"
#include "server/member/tls_config.h"

namespace keel::server {
namespace {

bool AnyTls(const std::vector<Url>& urls) {
  return std::any_of(urls.begin(), urls.end(), [](const Url& url) { return url.is_tls(); });
}

bool ListsNames(const TlsOptions& options) {
  return !options.allowed_common_names.empty() || !options.allowed_hostnames.empty();
}

bool ShareAnAuthority(const TrustStore& a, const TrustStore& b) {
  return std::ranges::find_first_of(a.authorities(), b.authorities(), [](const auto& x, const auto& y) {
           return EVP_PKEY_eq(X509_get0_pubkey(x.get()), X509_get0_pubkey(y.get())) == 1;
         }) != a.authorities().end();
}

}  // namespace

absl::Status MemberTls::ReadFiles() {
  KEEL_ASSIGN_OR_RETURN(peers_.client, OpenCallerTls(config_.peer_tls, config_.tls_limits, "peer"));
  peers_.checks_addresses = !config_.peer_skip_client_san_verification;
  if (!config_.client_tls.files.cert_file.empty()) KEEL_RETURN_IF_ERROR(OpenClientPort());
  if (!config_.peer_tls.files.cert_file.empty()) KEEL_RETURN_IF_ERROR(OpenPeerPort());
  return absl::OkStatus();
}

absl::Status MemberTls::MakeCertificates() {
  if (client_port_ == nullptr) KEEL_RETURN_IF_ERROR(OpenClientPort());
  if (peers_.server == nullptr) KEEL_RETURN_IF_ERROR(OpenPeerPort());
  return absl::OkStatus();
}

absl::Status MemberTls::OpenClientPort() {
  std::vector<Url> urls = config_.listen_client_urls;
  urls.insert(urls.end(), config_.listen_metrics_urls.begin(), config_.listen_metrics_urls.end());
  for (const LayerPort& port : PortsOfLayers(config_.layers))
    urls.insert(urls.end(), port.urls.begin(), port.urls.end());
  if (!AnyTls(urls)) return absl::OkStatus();
  urls.insert(urls.end(), config_.advertise_client_urls.begin(), config_.advertise_client_urls.end());
  KEEL_ASSIGN_OR_RETURN(client_port_, OpenTls(config_.client_tls, config_.tls_limits, "client",
                                              absl::StrCat(config_.data_dir, "/fixtures/client"), urls));
  return absl::OkStatus();
}

absl::Status MemberTls::OpenPeerPort() {
  std::vector<Url> urls = config_.listen_peer_urls;
  if (!AnyTls(urls)) return absl::OkStatus();
  urls.insert(urls.end(), config_.initial_advertise_peer_urls.begin(), config_.initial_advertise_peer_urls.end());
  TlsConfig tls = config_.peer_tls;
  if (!config_.peer_accept_client_certificates) {
    // Also refuses certificates that name no host and are not valid for a server, as they probably belong to clients.
    // This heuristic is off with --peer-client-cert-file, where members use such certificates, or with allowed names.
    const bool goes_by_looks = tls.client_cert_file.empty() && !ListsNames(tls.files);
    tls.files.refused_clients = goes_by_looks ? RefusedClients::kLikely : RefusedClients::kMarked;
    if (goes_by_looks && !config_.certs_dir.empty()) tls.files.refused_clients = RefusedClients::kAllButServers;
  }
  KEEL_ASSIGN_OR_RETURN(
      peers_.server, OpenTls(tls, config_.tls_limits, "peer", absl::StrCat(config_.data_dir, "/fixtures/peer"), urls));
  peers_.server->SetCompanion(peers_.client);
  return absl::OkStatus();
}

std::string MemberTls::WhyPeerPortIsOpen() const {
  const TlsOptions& files = config_.peer_tls.files;
  if (peers_.server == nullptr) return "";
  if (!files.asks_for_certificate()) return "it asks for no certificate; set --peer-trusted-ca-file";
  if (ListsNames(files)) return "";
  if (files.trusted_ca_file.empty()) return "it trusts all of the system's authorities; set --peer-trusted-ca-file";
  // The authority of --certs-dir belongs to the cluster, so each server that it has signed is a member.
  if (!config_.certs_dir.empty() && !config_.peer_accept_client_certificates &&
      config_.peer_tls.client_cert_file.empty())
    return "";
  if (client_port_ == nullptr || !config_.client_tls.files.asks_for_certificate() ||
      !ShareAnAuthority(peers_.server->Current()->trust(), client_port_->Current()->trust())) {
    return "";
  }
  return "one authority signs for members and clients; name the members in --peer-cert-allowed-cn";
}

absl::Status MemberTls::CheckPeerCertificates() const {
  const TlsConfig& tls = config_.peer_tls;
  if (peers_.server == nullptr || tls.files.cert_file.empty()) return absl::OkStatus();
  const std::shared_ptr<const TlsContext> port = peers_.server->Current();
  const std::shared_ptr<const TlsContext> caller = peers_.client->Current();
  const auto refused = [](const std::string& file, absl::string_view why) {
    return absl::FailedPreconditionError(absl::StrCat("the other members will refuse ", file, ": ", why));
  };
  if (port->expires() < absl::Now()) return refused(tls.files.cert_file, "it has expired; renew it");
  if (!MayBeUsedAs(SSL_CTX_get0_certificate(port->ssl_context()), TlsSide::kServer)) {
    return refused(tls.files.cert_file, "its extended key usage lacks serverAuth; make one for a member");
  }
  if (!port->asks_for_certificate()) return absl::OkStatus();
  const std::string& file = tls.client_cert_file.empty() ? tls.files.cert_file : tls.client_cert_file;
  X509* const certificate = SSL_CTX_get0_certificate(caller->ssl_context());
  if (caller->expires() < absl::Now()) return refused(file, "it has expired; renew it");
  if (!MayBeUsedAs(certificate, TlsSide::kClient)) {
    return refused(
        file,
        "its extended key usage lacks clientAuth; add that, or name another certificate in --peer-client-cert-file");
  }
  // Does not check this member's certificate against the allowed names, which may list only the other members.
  const absl::Status allowed =
      ListsNames(tls.files) && !HasClientMark(certificate) ? absl::OkStatus() : port->CheckPeer(certificate, 0);
  return allowed.ok() ? allowed : refused(file, allowed.message());
}

void MemberTls::Report(const Refused& refused, Metrics::Scrape& scrape) const {
  const auto report = [&](const char* endpoint, const TlsSource* source, uint64_t failed) {
    if (source == nullptr) return;
    const TlsSource::Facts facts = source->facts();
    const Metrics::Labels labels = {{"endpoint", endpoint}};
    scrape.Gauge("keel_tls_certificate_expiry_timestamp_seconds",
                 "When the certificate ends that is in force, as Unix time.", absl::ToUnixSeconds(facts.expires),
                 labels);
    scrape.Gauge("keel_tls_files_broken", "1 while changed TLS files cannot be used, so that older ones are in force.",
                 !facts.file_error.empty(), labels);
    scrape.Counter("keel_tls_reloads_total", "Changes of TLS files that came into force.", facts.reloads, labels);
    scrape.Counter("keel_tls_handshakes_failed_total", "TLS connections refused, or given up by their clients.", failed,
                   labels);
  };
  report("client", client_port_.get(), refused.client);
  report("peer", peers_.server != nullptr ? peers_.server.get() : peers_.client.get(), refused.peer);
}

}  // namespace keel::server
