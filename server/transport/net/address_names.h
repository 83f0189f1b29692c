#pragma once

// Finds all names of an IP address. The C library returns only the first, but a pod behind two Services has two.

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace keel::server {

// Returns true if `matches` accepts any name of the IP address. It may block on DNS.
bool AnyNameOf(const std::string& address, const std::function<bool(const std::string& name)>& matches);

// Returns the names and aliases on all lines for `address` in the text of a hosts file.
std::vector<std::string> NamesInHostsFile(const std::string& text, const std::string& address);
// Returns the DNS name for a reverse (PTR) lookup of `address`, or an empty string if it is not an IP address.
std::string ReverseDnsName(const std::string& address);
// Returns the targets of the PTR records in a DNS response.
std::vector<std::string> NamesInDnsResponse(std::string_view response);

}  // namespace keel::server
