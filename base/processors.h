#pragma once

#include <optional>
#include <string>

namespace keel {

// Returns how many processors this process can keep busy, by its affinity and its container's limit. At least 1.
int UsableProcessors();

// Returns the lowest CPU quota of the process's control group and its ancestors, rounded up to whole processors, or
// nullopt if there is none. `root` is put before /proc and /sys.
std::optional<int> ProcessorQuota(const std::string& root = "");

}  // namespace keel
