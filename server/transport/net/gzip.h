#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace keel::server {

// Unpacks what gzip has packed, also several such pieces one behind the other.
//   kInvalidArgument    it is damaged, or not whole
//   kResourceExhausted  it becomes larger than `bytes_max`; known before more than that has been unpacked
absl::StatusOr<std::string> Gunzip(std::string_view packed, size_t bytes_max);

// Packs quickly rather than tightly.
std::string Gzip(std::string_view bytes);

}  // namespace keel::server
