#pragma once

#include <string>

#include "absl/status/status.h"

namespace keel::storage {

// Checks that this version supports the format `stored`, which is the value of kFormatKey. Returns kFailedPrecondition
// for a newer format, and kDataLoss for an invalid one. Errors name `dir`.
absl::Status CheckFormat(const std::string& dir, const std::string& stored);

// Checks that this version and its RocksDB can open the state in `state_dir`, if there is one. It changes nothing, and
// a member may use the state meanwhile.
absl::Status CheckStateFormat(const std::string& state_dir);

}  // namespace keel::storage
