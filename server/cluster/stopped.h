#pragma once

#include "absl/status/status.h"

namespace keel::server {

// What is left unanswered, and what comes later, gets when the member ends.
inline absl::Status ServerStopped() { return absl::UnavailableError("etcdserver: server stopped"); }

}  // namespace keel::server
