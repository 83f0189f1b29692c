#pragma once

#include "server/recipes/objects/layer_objects.h"

namespace keel::server::consul {

// An object is one of Consul's keys with its flags. The keys of an instance are tied to its registration or its lease.
const LayerObjects* DiscoveryObjects();

}  // namespace keel::server::consul
