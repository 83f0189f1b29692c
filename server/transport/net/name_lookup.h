#pragma once

// Lookups in DNS. They block, and keep no cache.

#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "base/url.h"

namespace keel::server {

// Returns all IP addresses of a host name or address, sorted. Returns kUnavailable if it has none.
absl::StatusOr<std::vector<std::string>> AddressesOfHost(const std::string& host);

// Returns whether two URLs are equal but for the spelling of the host, or have hosts that share an address.
bool IsSamePeer(const Url& a, const Url& b);
// Returns whether the lists have one length, and each URL of either has its counterpart in the other.
bool AreSamePeers(const std::vector<Url>& a, const std::vector<Url>& b);

// Returns the targets of etcd's SRV records, sorted: https URLs for _SERVICE-ssl._tcp.DOMAIN, and http URLs for
// _SERVICE._tcp.DOMAIN. A `suffix` is appended to both services, after a hyphen. Returns kUnavailable if there are
// none, or if a name server fails, since the list might then be incomplete.
absl::StatusOr<std::vector<Url>> LookUpServiceUrls(const std::string& service, const std::string& suffix,
                                                   const std::string& domain);

}  // namespace keel::server
