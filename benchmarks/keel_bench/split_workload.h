#pragma once

// Runs one workload in several processes (benchmarks/README.md, "Thousands of connections").

#include <functional>

#include "absl/status/status.h"
#include "benchmarks/keel_bench/workload.h"

namespace keel::bench {

// Returns kInvalidArgument, naming the flags at fault, if the workload cannot run in `options.processes` processes.
absl::Status CheckProcesses(const WorkloadOptions& options);

// Like RunWorkload(), but divides the clients, connections and requests among child processes. The load begins when all
// are connected. REQUIRES: CheckProcesses() has passed, and this process has one thread and has not used gRPC.
absl::Status RunSplitWorkload(const WorkloadOptions& options, const std::function<void()>& about_to_start,
                              const std::function<void()>& ended, WorkloadResult* result);

}  // namespace keel::bench
