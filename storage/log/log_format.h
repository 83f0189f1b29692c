#pragma once

#include <string>

#include "absl/status/status.h"

namespace keel::storage {

// Checks by their headers that this version can read the segments in `log_dir`, if there are any. It changes nothing,
// and a member may use the log meanwhile. Returns kFailedPrecondition for a newer format, and kDataLoss for a damaged
// header.
absl::Status CheckLogFormat(const std::string& log_dir);

}  // namespace keel::storage
