#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace keel::server {

// Decompresses one or more concatenated gzip streams. Returns kInvalidArgument for damaged or truncated input, and
// kResourceExhausted as soon as the output exceeds `bytes_max`.
absl::StatusOr<std::string> Gunzip(std::string_view packed, size_t bytes_max);

// Compresses for speed rather than size.
std::string Gzip(std::string_view bytes);

}  // namespace keel::server
