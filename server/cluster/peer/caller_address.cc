#include "server/cluster/peer/caller_address.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "server/transport/net/address_names.h"
#include "server/transport/net/name_lookup.h"

namespace keel::server {
namespace {

struct FreeAddresses {
  void operator()(addrinfo* found) const { freeaddrinfo(found); }
};
using Addresses = std::unique_ptr<addrinfo, FreeAddresses>;

Addresses LookUp(const std::string& host, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return nullptr;
  return Addresses(found);
}

std::string TextOf(const addrinfo& address, int flags) {
  std::array<char, NI_MAXHOST> text{};
  const int failed = getnameinfo(address.ai_addr, address.ai_addrlen, text.data(), text.size(), nullptr, 0, flags);
  return failed == 0 ? text.data() : "";
}

bool IsFoundAt(const std::string& host, const std::string& address) {
  const auto found = AddressesOfHost(host);
  return found.ok() && std::ranges::binary_search(*found, address);
}

// Returns true if a reverse lookup of `address` gives a name that matches `pattern`, such as "*.example.org". A
// wildcard cannot be resolved forward.
bool IsOneOfThemAt(const std::string& pattern, const std::string& address) {
  const Addresses given = LookUp(address, AI_NUMERICHOST);
  if (given == nullptr) return false;
  const auto matches = [wanted = absl::AsciiStrToLower(pattern.substr(1))](const std::string& name) {
    const std::string rest = absl::AsciiStrToLower(name.substr(std::min(name.find('.'), name.size())));
    // Also accepts further labels after the pattern, because a reverse lookup often appends the cluster's domain.
    return rest == wanted || rest.starts_with(wanted + ".");
  };
  return matches(TextOf(*given, NI_NAMEREQD)) || AnyNameOf(address, matches);
}

}  // namespace

bool IsForAddress(const CertificateNames& names, const std::string& address) {
  return names.empty() || std::find(names.addresses.begin(), names.addresses.end(), address) != names.addresses.end();
}

bool IsForHostAt(const CertificateNames& names, const std::string& address) {
  return IsForAddress(names, address) ||
         std::any_of(names.hosts.begin(), names.hosts.end(), [&](const std::string& host) {
           return absl::StartsWith(host, "*.") ? IsOneOfThemAt(host, address) : IsFoundAt(host, address);
         });
}

}  // namespace keel::server
