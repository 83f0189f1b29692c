#include "server/member/member_ports.h"

#include "server/member/layer_list.h"
#include "server/member/plain_text.h"

namespace keel::server {

std::vector<Url> ListenUrlsOf(const Config& config) {
  std::vector<Url> all = config.listen_client_urls;
  const auto add = [&all](const std::vector<Url>& urls) { all.insert(all.end(), urls.begin(), urls.end()); };
  add(config.listen_metrics_urls);
  add(config.listen_peer_urls);
  for (const LayerPort& port : PortsOfLayers(config.layers)) add(port.urls);
  return all;
}

HttpAccess HttpAccessOf(const Config& config, const std::vector<Url>& urls) {
  HttpAccess access{.origins = config.cors, .hosts = config.host_whitelist};
  if (!access.hosts.empty() || !PlainTextForOthers(urls).empty()) return access;
  access.admits_local_hosts = true;
  for (const Url& url : config.advertise_client_urls)
    access.hosts.push_back(url.is_unix() ? "localhost" : url.Target());
  return access;
}

void AuditPeerChange(const RpcHeaders& headers, const absl::Status& outcome, AuditLog* audit) {
  const ClientOrigin origin = headers.origin != nullptr ? *headers.origin : ClientOrigin();
  AuditLog::Decision decision{
      .address = origin.address, .service = "keel.peer.Members", .method = "Change", .status = outcome};
  if (!origin.common_name.empty()) {
    decision.caller.set_user(origin.common_name);
    decision.caller.set_proof(auth::Identity::CERTIFICATE);
  }
  audit->Record(std::move(decision), {});
}

}  // namespace keel::server
