#pragma once

// An older copy that is unpacked over a state sets its CURRENT files back, and leaves the later files beside them.
// Opening the state would delete those as leftovers, although they may be the last copy of acknowledged writes.

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::storage {

// Moves each such later state into a folder damaged-N, which has the layout of `state_dir`. Returns those folders.
// REQUIRES: the state in `state_dir` is not open.
absl::StatusOr<std::vector<std::string>> SetLaterStatesAside(const std::string& state_dir);

}  // namespace keel::storage
