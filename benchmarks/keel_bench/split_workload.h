#pragma once

// Runs one workload in several processes (benchmarks/README.md, "Thousands of connections").

#include <functional>

#include "absl/status/status.h"
#include "benchmarks/keel_bench/workload.h"

namespace keel::bench {

// kInvalidArgument, in terms of keel-bench's flags, if the workload cannot run in `options.processes` processes.
absl::Status CheckProcesses(const WorkloadOptions& options);

// Like RunWorkload(), in child processes that share the clients, connections and requests. The load begins when all
// children are connected. REQUIRES: CheckProcesses() has passed, and what ChildProcess::Fork() requires.
absl::Status RunSplitWorkload(const WorkloadOptions& options, const std::function<void()>& about_to_start,
                              const std::function<void()>& ended, WorkloadResult* result);

}  // namespace keel::bench
