#pragma once

#include <string>
#include <vector>
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/random.h"
#include "server/layers/discovery/dns/message.h"
#include "server/layers/discovery/services/service_records.h"

namespace keel::server::dns {

// These answer as the methods of CatalogReader do.
struct Directory {
  using NodeFilter = absl::FunctionRef<bool(const CatalogNode&)>;

  absl::FunctionRef<absl::StatusOr<std::vector<const CatalogInstance*>>(const std::string& service)> usable;
  absl::FunctionRef<absl::StatusOr<std::optional<CatalogNode>>(NodeFilter)> node;
  absl::FunctionRef<absl::StatusOr<std::string>(const std::string& host)> service_at;
};

// Answers a query from the catalog, in a random order. It asks no other server.
Reply Resolve(const Query& query, const Zones& zones, const Directory& directory, Random* random);

}  // namespace keel::server::dns
