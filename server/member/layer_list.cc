#include "server/member/layer_list.h"

#include "server/layers/config/layer.h"
#include "server/layers/discovery/layer.h"
#include "server/layers/zookeeper/layer.h"

namespace keel::server {

std::vector<const Layer*> Layers() { return {ConfigLayer(), DiscoveryLayer(), ZooKeeperLayer()}; }

}  // namespace keel::server
