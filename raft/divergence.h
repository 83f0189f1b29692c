#pragma once

#include "absl/status/status.h"

namespace keel::raft {

// Core::Step returns this if the leader lacks entries that this member has committed, which means that the other
// members lost data and went on without it. This member's Node fails, and only an operator can say which side to keep.
inline absl::Status DivergedError() {
  return absl::InvalidArgumentError("the leader contradicts committed entries, which the other members have lost");
}

}  // namespace keel::raft
