#pragma once

#include "absl/status/status.h"
#include "absl/strings/match.h"

namespace keel::raft {

// Core::Step returns this if the leader lacks entries that this member has committed, which means that the other
// members lost data and went on without it. This member's Node fails, and only an operator can say which side to keep.
inline absl::Status DivergedError() {
  return absl::InvalidArgumentError("the leader contradicts committed entries, which the other members have lost");
}

// A state machine may return that error too, and the node then adds a context to it.
inline bool IsDiverged(const absl::Status& status) {
  return absl::EndsWith(status.message(), DivergedError().message());
}

}  // namespace keel::raft
