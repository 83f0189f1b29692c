#pragma once

#include <cstdint>
#include <string_view>

namespace keel {

// Equals Crc32c(), but is slow. The client library uses it for short names, so that its users need not link ISA-L.
constexpr uint32_t BitwiseCrc32c(std::string_view data) {
  constexpr uint32_t kReflectedPolynomial = 0x82f63b78;
  uint32_t crc = ~uint32_t{0};
  for (const char byte : data) {
    crc ^= static_cast<uint8_t>(byte);
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? kReflectedPolynomial : 0);
  }
  return ~crc;
}

}  // namespace keel
