#pragma once

#include <string>
#include <vector>
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/random.h"
#include "server/layers/discovery/dns/message.h"
#include "server/layers/discovery/services/service_records.h"

namespace keel::server::dns {

using FindInstances =
    absl::FunctionRef<absl::StatusOr<std::vector<const CatalogInstance*>>(const std::string& service)>;

// Answers a query from the catalog, in a random order. It asks no other server.
Reply Resolve(const Query& query, const Zones& zones, FindInstances find, Random* random);

}  // namespace keel::server::dns
