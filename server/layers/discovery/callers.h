#pragma once

#include <string>
#include "base/ip_address.h"
#include "server/transport/net/http_message.h"

namespace keel::server::consul {

// What the ports of Consul and Eureka believe of their callers.
struct CallerRules {
  IpNetworks trusted_proxies;
  bool opens_names = false;  // --discovery-open-names
};

// Returns the caller's IP address, or an empty string if a trusted proxy gives something else for it.
std::string AddressOfCaller(const HttpRequest& request, const IpNetworks& proxies);

}  // namespace keel::server::consul
