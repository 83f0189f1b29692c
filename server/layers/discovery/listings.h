#pragma once

#include "server/frontend/rest/blocking_query.h"
#include "server/layers/discovery/model/public_records.h"

namespace keel::server::consul {

// Visits the instances that the caller may see, of one service or, for an empty name, of all in order.
void ForEachListing(rest::Reading& reading, const std::string& service, absl::FunctionRef<void(const Listing&)> visit);

// Makes the query follow the instances of one service in any spelling or, for an empty name, of all.
void FollowService(const std::string& service, rest::BlockingQuery* query);

}  // namespace keel::server::consul
