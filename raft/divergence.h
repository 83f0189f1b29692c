#pragma once

#include "absl/status/status.h"

namespace keel::raft {

// Core::Step refuses a message with this error when the leader lacks entries that this member has committed, because
// the others have gone on after a loss. A Node then fails with it, and the member's state must be replaced.
inline absl::Status DivergedError() {
  return absl::InvalidArgumentError("the leader contradicts committed entries, which the other members have lost");
}

}  // namespace keel::raft
