#pragma once

#include "server/recipes/holders/lock_source.h"

namespace keel::server::consul {

// Lists the keys that Consul's sessions have acquired. Their waiters only poll, so none are known.
const LockSource& SessionLocks();

}  // namespace keel::server::consul
