#pragma once

// Makes a state usable that a restore has salvaged with a loss.

#include "absl/status/status.h"
#include "server/member/restore/restore.h"
#include "storage/salvage/salvage.h"

namespace keel::server {

// Call it after the replay of any log. It makes the layers' records agree, turns suspended authentication on again with
// a user root, and gives the state a running hash that no state with another loss has.
absl::Status MendLossyState(const storage::SalvageLoss& loss, storage::StateStore* store, Restored* restored);

}  // namespace keel::server
