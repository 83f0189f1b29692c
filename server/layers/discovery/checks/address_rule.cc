#include "server/layers/discovery/checks/address_rule.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace keel::server::consul {

absl::Status AddressRule::Check(const std::string& host, const IpAddress& address) const {
  // These are link-local (also through NAT64), unspecified and multicast addresses, and the metadata services of clouds
  // that are outside the link-local range.
  static const auto& never =
      *new IpNetworks(*IpNetworks::Parse({"169.254.0.0/16", "fe80::/10", "64:ff9b::a9fe:0/112", "0.0.0.0/8",
                                          "::", "224.0.0.0/4", "ff00::/8", "fd00:ec2::/32", "100.100.100.200"}));
  const auto refuse = [&address](const char* why) {
    return absl::InvalidArgumentError(absl::StrCat("a check may not call ", address.ToString(), ", ", why));
  };
  if (never.Contains(address)) return refuse("which is a link-local or other special address");
  const std::optional<IpAddress> caller = IpAddress::Parse(registrant);
  if (listed.Contains(address) || address == caller) return absl::OkStatus();
  if (address.is_loopback() && !(caller.has_value() && caller->is_loopback())) {
    return refuse("which is on the member's own machine; register an address that the cluster can reach");
  }
  if (address == IpAddress::Parse(instance) || (!host.empty() && absl::EqualsIgnoreCase(host, instance)))
    return absl::OkStatus();
  return refuse("which is not the instance's address; correct the check, or add the network to --check-networks");
}

}  // namespace keel::server::consul
