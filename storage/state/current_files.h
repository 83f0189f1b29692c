#pragma once

// A state has two files named CURRENT: one names its generation, and one in there names RocksDB's manifest. Outside a
// switch there is only one candidate for each, so the loss of these files need not cost the state.

#include <optional>
#include <string>

#include "absl/status/statusor.h"

namespace keel::storage {

// Rewrites each such file that is missing or names nothing, if exactly one candidate is there. A wrong file is kept as
// damaged-CURRENT. Returns what was wrong, or an empty string. REQUIRES: the state in `state_dir` is not open.
absl::StatusOr<std::string> RepairCurrentFiles(const std::string& state_dir);
// Returns true if that call would rewrite a file. It changes nothing.
bool CanRepairCurrentFiles(const std::string& state_dir);
// Returns the generation that is current after that call, or nullopt if there is none. It changes nothing.
absl::StatusOr<std::optional<std::string>> GenerationAfterRepair(const std::string& state_dir);

}  // namespace keel::storage
