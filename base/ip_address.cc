#include "base/ip_address.h"

#include <arpa/inet.h>
#include <algorithm>
#include <cstring>
#include "absl/strings/numbers.h"

namespace keel {
namespace {

constexpr size_t kIpv4Offset = 12;
constexpr IpAddress kMappedZero = {{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff}};

}  // namespace

std::optional<IpAddress> IpAddress::Parse(std::string text) {
  if (text.find('\0') != std::string::npos) return std::nullopt;
  IpAddress address = kMappedZero;
  if (inet_pton(AF_INET, text.c_str(), &address.bytes[kIpv4Offset]) == 1) return address;
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  if (inet_pton(AF_INET6, text.c_str(), address.bytes.data()) == 1) return address;
  return std::nullopt;
}

std::optional<IpAddress> IpAddress::Of(const sockaddr* address) {
  IpAddress ip = kMappedZero;
  if (address->sa_family == AF_INET) {
    std::memcpy(&ip.bytes[kIpv4Offset], &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, sizeof(in_addr));
  } else if (address->sa_family == AF_INET6) {
    std::memcpy(ip.bytes.data(), &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr, sizeof(in6_addr));
  } else {
    return std::nullopt;
  }
  return ip;
}

bool IpAddress::is_v4() const { return std::memcmp(bytes.data(), kMappedZero.bytes.data(), kIpv4Offset) == 0; }

bool IpAddress::is_loopback() const {
  return is_v4() ? bytes[kIpv4Offset] == 127 : std::memcmp(bytes.data(), &in6addr_loopback, bytes.size()) == 0;
}

std::string IpAddress::ToString() const {
  char text[INET6_ADDRSTRLEN] = "";
  inet_ntop(is_v4() ? AF_INET : AF_INET6, &bytes[is_v4() ? kIpv4Offset : 0], text, sizeof text);
  return text;
}

absl::StatusOr<IpNetworks> IpNetworks::Parse(const std::vector<std::string>& texts) {
  IpNetworks parsed;
  for (const std::string& text : texts) {
    const size_t slash = text.find('/');
    const std::optional<IpAddress> address = IpAddress::Parse(text.substr(0, slash));
    const size_t width = text.find(':') == std::string::npos ? 32 : 128;
    size_t bits = width;
    if (!address.has_value() || (slash != std::string::npos && !absl::SimpleAtoi(text.substr(slash + 1), &bits)) ||
        bits > width) {
      return absl::InvalidArgumentError("'" + text + "' is neither an IP address nor a network such as 10.0.0.0/8");
    }
    parsed.networks_.push_back({*address, 128 - width + bits});
  }
  return parsed;
}

bool IpNetworks::Contains(const IpAddress& address) const {
  return std::ranges::any_of(networks_, [&address](const Network& network) {
    for (size_t bit = 0; bit < network.bits; ++bit) {
      if (((address.bytes[bit / 8] ^ network.address.bytes[bit / 8]) & 0x80 >> bit % 8) != 0) return false;
    }
    return address.is_v4() == network.address.is_v4();
  });
}

}  // namespace keel
