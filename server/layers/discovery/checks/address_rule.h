#pragma once

#include <string>
#include "absl/status/status.h"
#include "base/ip_address.h"

namespace keel::server::consul {

// Decides which addresses a health check may call. Whoever registers a check makes a member send a request, and can
// read the answer.
struct AddressRule {
  // `host` is as in the URL of the check or of a redirect, and `address` is what it has resolved to.
  absl::Status Check(const std::string& host, const IpAddress& address) const;

  std::string instance;    // The instance's IP address or host name.
  std::string registrant;  // The IP address from which the check was registered.
  IpNetworks listed;       // --check-networks
};

// In a check's URL, these hosts stand for the machine that registered it.
inline constexpr const char* kLocalHosts[] = {"localhost", "127.0.0.1", "[::1]", "0.0.0.0"};

}  // namespace keel::server::consul
