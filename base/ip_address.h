#pragma once

#include <sys/socket.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>
#include "absl/status/statusor.h"

namespace keel {

// An IPv4 address is held as its IPv4-mapped IPv6 address, so both spellings are equal.
struct IpAddress {
  // Accepts an IPv6 address with or without brackets.
  static std::optional<IpAddress> Parse(std::string text);
  static std::optional<IpAddress> Of(const sockaddr* address);

  bool is_v4() const;
  bool is_loopback() const;
  std::string ToString() const;
  friend bool operator==(const IpAddress&, const IpAddress&) = default;

  std::array<uint8_t, 16> bytes = {};
};

// A union of networks.
class IpNetworks {
 public:
  // Each text is an address, or a network such as "10.0.0.0/8".
  static absl::StatusOr<IpNetworks> Parse(const std::vector<std::string>& texts);

  bool Contains(const IpAddress& address) const;

 private:
  struct Network {
    IpAddress address;
    size_t bits = 0;
  };
  std::vector<Network> networks_;
};

}  // namespace keel
