#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "client/src/core.h"
#include "keel/maintenance.h"

namespace keel::client {

// Asks each endpoint for its status, all at once and each one time, and does not wait: `answered` gets each answer, on
// any thread. These calls are the client's own, which do not count against ClientOptions::in_flight_max.
void AskForStatus(
    Core& core, const std::vector<std::string>& endpoints, absl::Duration timeout,
    const std::function<void(const std::string& endpoint, const absl::StatusOr<StatusResponse>& status)>& answered);

}  // namespace keel::client
