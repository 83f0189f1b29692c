#pragma once

#include <cstdint>
#include <string>

namespace keel {

// Formats a size in decimal units, such as "25 kB" or "2.1 GB".
std::string HumanSize(int64_t bytes);

}  // namespace keel
