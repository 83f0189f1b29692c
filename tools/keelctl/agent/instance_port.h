#pragma once

// The agent judges an instance by its TCP port when it cannot run the instance's checks.

#include <string>
#include "proto/consul.pb.h"

namespace keel::ctl::agent {

// Returns HOST:PORT, or an empty string if the instance has no port.
std::string EndpointOf(consulpb::Registration instance, const consulpb::Registration& node);

// Blocks for up to a second.
bool AcceptsConnections(const std::string& endpoint);

}  // namespace keel::ctl::agent
