#pragma once

// An older copy that is unpacked over a state sets its CURRENT files back, and leaves the later files beside them.
// Opening the state would delete those as leftovers, although they may be the last copy of acknowledged writes.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/state/state_store.h"

namespace keel::storage {

// Moves each such later state into a folder damaged-N of `state_dir`, which has the layout of `state_dir`, and returns
// the paths of those. The folder has a mark, because another copy would overwrite any other file.
// REQUIRES: the state in `state_dir` is not open.
absl::StatusOr<std::vector<std::string>> SetLaterStatesAside(const std::string& state_dir);

struct LaterState {
  std::string folder;       // The name, without a path.
  AppliedPosition applied;  // It is zero if the files are incomplete or damaged.
};

// Returns the marked states.
absl::StatusOr<std::vector<LaterState>> ListLaterStates(const std::string& state_dir);
// Removes the marks, and keeps the states.
absl::Status UnmarkLaterStates(const std::string& state_dir);

}  // namespace keel::storage
