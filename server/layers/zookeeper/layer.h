#pragma once

namespace keel::server {

class Layer;

// Serves ZooKeeper's clients (docs/zookeeper.md).
const Layer* ZooKeeperLayer();

}  // namespace keel::server
