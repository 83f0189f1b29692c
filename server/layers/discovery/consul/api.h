#pragma once

#include <string>
#include "base/ip_address.h"
#include "server/frontend/rest/call.h"
#include "server/layers/discovery/callers.h"
#include "server/layers/discovery/services/servers.h"

namespace keel::server::consul {

struct ApiOptions {
  std::string datacenter;
  CallerRules callers;
  IpNetworks check_networks;
  bool opens_unowned_sessions = false;
  ListServers servers;
};

// Answers a request of Consul's HTTP API (docs/consul.md). `options` outlives it.
void Serve(const ApiOptions& options, rest::Backend* backend, HttpRequest request, HttpDone done);

}  // namespace keel::server::consul
