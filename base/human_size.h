#pragma once

#include <cstdint>
#include <string>

namespace keel {

// Decimal units: "25 kB", "2.1 GB".
std::string HumanSize(int64_t bytes);

}  // namespace keel
