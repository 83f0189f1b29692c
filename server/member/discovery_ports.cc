#include "server/member/discovery_ports.h"

#include "base/status_macros.h"
#include "server/frontend/rest/port.h"
#include "server/layers/discovery/checks/check_runner.h"
#include "server/layers/discovery/consul/api.h"
#include "server/layers/discovery/eureka/api.h"
#include "server/member/member_ports.h"
#include "server/recipes/session_reaper.h"

namespace keel::server {
namespace {

rest::Port::Options PortOptions(const char* name, const std::vector<Url>& urls, const Config& config,
                                const DiscoveryPorts::Parts& parts,
                                std::function<void(rest::Backend*, HttpRequest, HttpDone)> serve) {
  return {.name = name,
          .listener = {.listen = urls,
                       .too_large_text = "Request body too large",
                       .connections_max = SIZE_MAX,
                       .share = parts.connections,
                       .handshakes = {.endpoint = name}},
          .tls = parts.tls,
          .refusal = std::bind_front(&HttpAccess::Refusal, HttpAccessOf(config, urls)),
          .serve = std::move(serve)};
}

}  // namespace

struct DiscoveryPorts::Impl {
  Impl(const Config& config, const Parts& parts)
      : api{config.datacenter, *IpNetworks::Parse(config.consul_trusted_proxies),
            *IpNetworks::Parse(config.check_networks), config.consul_open_unowned_sessions},
        sessions(parts.store, SessionReaper::Protocol::kConsul),
        checks({.may_probe = !config.listen_consul_urls.empty(),
                .networks = api.check_networks,
                .ca_file = config.check_ca_file,
                .guard_percent = config.check_guard_percent},
               parts.store, parts.metrics),
        consul_port(PortOptions("consul", config.listen_consul_urls, config, parts,
                                std::bind_front(consul::Serve, std::cref(api))),
                    parts.store, parts.metrics),
        eureka_port(PortOptions("eureka", config.listen_eureka_urls, config, parts, eureka::Serve), parts.store,
                    parts.metrics) {}

  const consul::ApiOptions api;
  SessionReaper sessions;
  consul::CheckRunner checks;
  rest::Port consul_port;
  rest::Port eureka_port;
};

DiscoveryPorts::DiscoveryPorts(const Config& config, const Parts& parts)
    : impl_(std::make_unique<Impl>(config, parts)) {}
DiscoveryPorts::~DiscoveryPorts() = default;

absl::Status DiscoveryPorts::Bind() {
  KEEL_RETURN_IF_ERROR(impl_->consul_port.Bind());
  return impl_->eureka_port.Bind();
}

void DiscoveryPorts::Start() {
  impl_->consul_port.Start();
  impl_->eureka_port.Start();
}

void DiscoveryPorts::Stop() {
  impl_->eureka_port.Stop();
  impl_->consul_port.Stop();
  impl_->checks.Stop();
  impl_->sessions.Stop();
}

}  // namespace keel::server
