#pragma once

// Whether an identity has the rights that a request needs: a pure function of both and the state.

#include "absl/status/status.h"
#include "server/store/rights/needs.h"
#include "storage/state/apply_batch.h"
#include "storage/state/auth_book.h"
#include "storage/state/state_store.h"

namespace keel::server {

// A JWT goes stale with every change of users and roles. That refuses new requests, but does not end running ones.
enum class CallStage { kNew, kRunning };

// OK, or an error of base/errors.h. `book` is one of `store`.
absl::Status Authorize(const storage::AuthBook& book, const storage::StateStore& store, const auth::Identity& caller,
                       const Needs& needs, CallStage stage = CallStage::kNew);
// The same at the command's position in the log.
absl::Status Authorize(const storage::ApplyBatch& batch, const command::Command& command);

}  // namespace keel::server
