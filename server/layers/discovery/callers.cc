#include "server/layers/discovery/callers.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"

namespace keel::server::consul {
namespace {

std::optional<IpAddress> AddressBeforePort(const std::string& text) {
  return IpAddress::Parse(text.substr(0, text.rfind(':')));
}

}  // namespace

// Each trusted proxy names the hop before it, so X-Forwarded-For is read from its end.
std::string AddressOfCaller(const HttpRequest& request, const IpNetworks& proxies) {
  const IpAddress local = IpAddress::Parse("127.0.0.1").value();  // A Unix socket has no address.
  IpAddress caller = AddressBeforePort(request.origin != nullptr ? request.origin->address : "").value_or(local);
  std::vector<std::string> hops;
  for (const auto& [name, value] : request.headers) {
    if (!absl::EqualsIgnoreCase(name, "X-Forwarded-For")) continue;
    for (const absl::string_view hop : absl::StrSplit(value, ',', absl::SkipWhitespace()))
      hops.emplace_back(absl::StripAsciiWhitespace(hop));
  }
  for (; !hops.empty() && proxies.Contains(caller); hops.pop_back()) {
    std::optional<IpAddress> hop = IpAddress::Parse(hops.back());
    if (!hop.has_value()) hop = AddressBeforePort(hops.back());
    if (!hop.has_value()) return "";
    if (hop->is_loopback() && !caller.is_loopback()) break;
    caller = *hop;
  }
  return (caller.is_loopback() && !caller.is_v4() ? local : caller).ToString();
}

}  // namespace keel::server::consul
