#include "raft/proposal_gate.h"

#include <algorithm>

namespace keel::raft {

void ProposalGate::Observe(Index last, Stage stage, absl::Time now) {
  if (last != last_) {
    last_ = last;
    awaited_ = stage_;
    began_ = now;
    closed_until_ = now + kHoldMax;
  } else if (stage == stage_) {
    return;
  }
  stage_ = stage;
  if (stage >= awaited_) {
    closed_until_ = absl::InfinitePast();
  } else if (stage == Stage::kCommitted) {
    closed_until_ = std::min(closed_until_, now + (now - began_));
  }
}

}  // namespace keel::raft
