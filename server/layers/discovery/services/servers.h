#pragma once

#include <functional>
#include <vector>
#include "server/layers/discovery/model/public_records.h"
#include "server/store/store.h"

namespace keel::server::consul {

// The instances of this service are the voters. Nothing is stored for them.
inline constexpr char kServersService[] = "consul";
using ListServers = std::function<std::vector<Listing>()>;

// Each voter is on the node of its peer address. One that this member cannot reach has a critical check.
std::vector<Listing> ServerListings(const Store* store, const std::function<bool(uint64_t)>& is_unreachable);

}  // namespace keel::server::consul
