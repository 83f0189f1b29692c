#pragma once

// Lookups in DNS. They block, and keep no cache.

#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "base/url.h"

namespace keel::server {

// Returns all IP addresses of a host name or address, sorted. Returns kUnavailable if it has none.
absl::StatusOr<std::vector<std::string>> AddressesOfHost(const std::string& host);

// Returns the targets of etcd's SRV records, sorted: https URLs for _SERVICE-ssl._tcp.DOMAIN, and http URLs for
// _SERVICE._tcp.DOMAIN. A `suffix` is appended to both services, after a hyphen. Returns kUnavailable if there are
// none, or if a name server fails, since the list might then be incomplete.
absl::StatusOr<std::vector<Url>> LookUpServiceUrls(const std::string& service, const std::string& suffix,
                                                   const std::string& domain);

}  // namespace keel::server
