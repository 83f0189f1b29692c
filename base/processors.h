#pragma once

#include <optional>
#include <string>

namespace keel {

// Returns the number of usable CPUs, given the affinity mask and the cgroup quota. The result is at least 1.
int UsableProcessors();

// Returns the lowest CPU quota of the process's cgroup and its ancestors, rounded up to whole CPUs, or nullopt if no
// quota is set. `root` is a path prefix for /proc and /sys.
std::optional<int> ProcessorQuota(const std::string& root = "");

}  // namespace keel
