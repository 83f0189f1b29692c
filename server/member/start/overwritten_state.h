#pragma once

// An older copy that is unpacked over a data directory leaves a later state under it (storage/state/later_state.h).
// That state shows that the directory has gone back, and may be the last copy of acknowledged writes. It counts until
// the member runs again.

#include <memory>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "server/cluster/healing/decision.h"
#include "storage/data_dir.h"
#include "storage/state/later_state.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Sets any later state aside, and opens the current state.
absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenBesideLaterStates(storage::DataDir& dir);

// Adds to `found` what the furthest of the `states` shows, if that has entries which the member's log lacks.
void CompareWithLaterStates(const std::string& state_dir, const std::vector<storage::LaterState>& states,
                            Situation* found);

}  // namespace keel::server
