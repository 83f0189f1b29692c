#pragma once

// Whether an identity has the rights that a request needs: a pure function of both and the state.

#include "absl/status/status.h"
#include "server/store/rights/needs.h"
#include "storage/state/apply_batch.h"
#include "storage/state/auth_book.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Every change of users or roles makes existing JWTs stale. A stale JWT fails new key requests, but not running ones.
enum class CallStage { kNew, kRunning };

// Returns OK if `caller` has the rights in `needs`, or else an error of base/errors.h. `book` must come from `store`.
absl::Status Authorize(const storage::AuthBook& book, const storage::StateStore& store, const auth::Identity& caller,
                       const Needs& needs, CallStage stage = CallStage::kNew);
// Checks the rights of a command against the state at its position in the log.
absl::Status Authorize(const storage::ApplyBatch& batch, const command::Command& command);
absl::Status Authorize(const storage::ApplyBatch& batch, const auth::Identity& caller, const Needs& needs);

}  // namespace keel::server
