#pragma once

// An older copy that is unpacked over a state sets its CURRENT files back, and leaves the later files beside them.
// Opening the state would delete those as leftovers, although they may be the last copy of acknowledged writes.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/state/state_store.h"

namespace keel::storage {

struct LaterState {
  std::string folder;       // It is named damaged-N, and has the layout of the state's folder.
  AppliedPosition applied;  // It is zero if the files do not open.
};

// Moves each such later state into a folder of its own in `state_dir`.
// REQUIRES: the state in `state_dir` is not open.
absl::StatusOr<std::vector<LaterState>> SetLaterStatesAside(const std::string& state_dir);

}  // namespace keel::storage
