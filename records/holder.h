#pragma once

// Encodes the value of a lock's key, which says who holds the lock or waits for it.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace keel::records {

// A process says this about itself. Nothing verifies it.
struct Holder {
  std::string host = {};
  int64_t pid = 0;
  std::string program = {};
  std::string user = {};
  std::string note = {};
};

std::string EncodeHolder(const Holder& holder);
// Returns nullopt if the value is not a holder's record.
std::optional<Holder> DecodeHolder(std::string_view value);

}  // namespace keel::records
