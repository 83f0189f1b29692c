#pragma once

#include <string>

#include "keel/lock_holder.h"

namespace keel::client {

// Returns the value for a lock's key that names this process. ParseLockHolder() reads it.
std::string HolderRecord(const LockOptions& options);

}  // namespace keel::client
