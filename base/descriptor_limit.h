#pragma once

#include <sys/resource.h>

namespace keel {

// Raises the process's soft limit of open files, often 1,024, to its hard limit.
inline void RaiseDescriptorLimit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace keel
