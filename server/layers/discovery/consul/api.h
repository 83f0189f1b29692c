#pragma once

#include <string>
#include "base/ip_address.h"
#include "server/frontend/rest/call.h"

namespace keel::server::consul {

struct ApiOptions {
  std::string datacenter;
  IpNetworks trusted_proxies;
  IpNetworks check_networks;
  bool opens_unowned_sessions = false;
};

// Answers a request of Consul's HTTP API (docs/consul.md). `options` outlives it.
void Serve(const ApiOptions& options, rest::Backend* backend, HttpRequest request, HttpDone done);

}  // namespace keel::server::consul
