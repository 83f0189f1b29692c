#pragma once

#include "server/recipes/holders/lock_source.h"

namespace keel::server::zookeeper {

// Lists ephemeral nodes as locks. The sequential children of a node form one lock with the name of that node, as in the
// recipes of ZooKeeper, Curator and kazoo. Every ephemeral node can also be found by its own path.
const LockSource& NodeLocks();

}  // namespace keel::server::zookeeper
