#pragma once

#include "server/recipes/objects/layer_objects.h"

namespace keel::server::zookeeper {

// An object is a node with its data and its ACL. kNodePrefix and a path select that node with its descendants.
const LayerObjects* NodeObjects();

}  // namespace keel::server::zookeeper
