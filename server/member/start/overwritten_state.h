#pragma once

// An older copy that is unpacked over a data directory leaves a later state under it (storage/state/later_state.h).
// That state shows that the directory has gone back, and may be the last copy of acknowledged writes.

#include <memory>
#include <string>
#include "absl/status/statusor.h"
#include "server/cluster/healing/decision.h"
#include "server/member/joining/join_file.h"
#include "storage/data_dir.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Sets any later state aside, notes the newest one in `file`, and opens the current state.
absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenBesideLaterStates(storage::DataDir& dir, JoinFile* file);

// Adds to `found` what the noted state shows, if that has entries which the member's log lacks.
void CompareWithLaterState(const joining::LaterState& later, const std::string& state_dir, Situation* found);

}  // namespace keel::server
