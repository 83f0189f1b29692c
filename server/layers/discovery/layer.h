#pragma once

namespace keel::server {

class Layer;

// Serves the service catalog to the clients of Consul, Eureka and DNS, and Consul's keys and sessions.
const Layer* DiscoveryLayer();

}  // namespace keel::server
