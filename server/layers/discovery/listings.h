#pragma once

#include "server/frontend/rest/reading.h"
#include "server/layers/discovery/model/public_records.h"

namespace keel::server::consul {

// Visits the instances that the caller may see, of one service or, for an empty name, of all in order.
void ForEachListing(rest::Reading& reading, const std::string& service, absl::FunctionRef<void(const Listing&)> visit);

// Returns the instances with this id on any node, whatever the caller's rights.
std::vector<consulpb::Registration> InstancesWithId(rest::Reading& reading, const std::string& id, size_t max);

}  // namespace keel::server::consul
