#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "client/src/core.h"
#include "keel/maintenance.h"

namespace keel::client {

// Sends Status to all endpoints in parallel, without retries, and returns at once. `answered` gets each result, on any
// thread. The calls do not count against ClientOptions::in_flight_max.
void AskForStatus(
    Core& core, const std::vector<std::string>& endpoints, absl::Duration timeout,
    const std::function<void(const std::string& endpoint, const absl::StatusOr<StatusResponse>& status)>& answered);

}  // namespace keel::client
