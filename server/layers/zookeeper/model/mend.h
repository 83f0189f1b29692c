#pragma once

#include "server/store/apply/overlay.h"

namespace keel::server::zookeeper {

// Makes a tree whole again whose keys may be missing, older, or back after a deletion. A lost parent comes back empty,
// with the ACL of a child. The counts, the indexes and the last zxid follow the nodes. A whole tree stays as it is.
void MendTree(Overlay& keys);

}  // namespace keel::server::zookeeper
