#pragma once

#include "absl/status/status.h"

namespace keel::raft {

// Core::Step returns this if the leader lacks entries that this member has committed, which means that the other
// members lost data and went on without it. This member's Node fails, and its state must be replaced.
inline absl::Status DivergedError() {
  return absl::InvalidArgumentError("the leader contradicts committed entries, which the other members have lost");
}

}  // namespace keel::raft
