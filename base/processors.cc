#include "base/processors.h"

#include <sched.h>
#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <thread>
#include <vector>
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"

namespace keel {

int UsableProcessors() {
  cpu_set_t allowed;
  const int present = sched_getaffinity(0, sizeof allowed, &allowed) == 0
                          ? CPU_COUNT(&allowed)
                          : static_cast<int>(std::thread::hardware_concurrency());
  return std::max(1, std::min(present, ProcessorQuota().value_or(present)));
}

std::optional<int> ProcessorQuota(const std::string& root) {
  std::optional<int> lowest;
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const std::vector<std::string> fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() != 3) continue;
    const bool is_v2 = fields[1].empty();
    if (!is_v2 && !absl::StrContains("," + fields[1] + ",", ",cpu,")) continue;
    // Reads the quota of the cgroup and of each ancestor. A container may see its own quota at the cgroup mount's root.
    for (std::filesystem::path group = fields[2];; group = group.parent_path()) {
      const std::string dir = root + (is_v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu") + group.string();
      int64_t quota = 0;
      int64_t period = 0;
      std::ifstream(dir + (is_v2 ? "/cpu.max" : "/cpu.cfs_quota_us")) >> quota >> period;
      if (!is_v2) std::ifstream(dir + "/cpu.cfs_period_us") >> period;
      if (quota > 0 && period > 0) {
        lowest = static_cast<int>(std::min<int64_t>((quota - 1) / period + 1, lowest.value_or(CPU_SETSIZE)));
      }
      if (!group.has_relative_path()) break;
    }
  }
  return lowest;
}

}  // namespace keel
