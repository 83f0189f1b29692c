#pragma once

#include <cstdint>
#include <optional>
#include "server/store/store.h"

namespace keel::server {

// Returns the create revision of the key whose break has barred the lease, or zero if the lease has ended. Returns
// nullopt if it can still be renewed.
std::optional<int64_t> FindBrokenKey(const Store& store, int64_t lease);

}  // namespace keel::server
