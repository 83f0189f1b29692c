#include "tools/keelctl/agent/instance_port.h"

#include "base/url.h"
#include "server/layers/discovery/checks/probe.h"
#include "server/layers/discovery/model/public_records.h"
#include "tools/keelctl/service/health_check.h"

namespace keel::ctl::agent {

// Some programs register a URL as their address.
std::string EndpointOf(consulpb::Registration instance, const consulpb::Registration& node) {
  if (const absl::StatusOr<Url> url = ParseUrl(instance.address()); url.ok()) return url->Target();
  if (const std::string host = server::HostOfUrl(instance.address()); !host.empty()) instance.set_address(host);
  return instance.port() == 0 ? "" : server::consul::PublicAddress(instance, node);
}

bool AcceptsConnections(const std::string& endpoint) {
  const absl::StatusOr<HealthCheck> check = ParseCheckUrl("tcp://" + endpoint);
  return check.ok() && RunHealthCheck(*check, {.timeout = absl::Seconds(1)}).ok();
}

}  // namespace keel::ctl::agent
