#pragma once

#include <string>

#include "absl/status/statusor.h"

namespace keel {

// Checks a host name or IP address that a user typed for a certificate, and makes an address canonical ("::1" for
// "[0:0::1]"). kInvalidArgument says what is wrong and what to write instead.
absl::StatusOr<std::string> ParseHost(const std::string& text);

}  // namespace keel
