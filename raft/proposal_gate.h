#pragma once

#include "absl/time/time.h"
#include "raft/types.h"

namespace keel::raft {

// Keeps one round of entries in flight at a leader: proposals wait until the round before is committed and stored by
// every member that it was sent to. Fewer, larger rounds cost all members fewer messages, syncs and wake-ups, and the
// next append carries the commit index. The price is latency, so the wait is bounded:
//
// - no round holds proposals for longer than kHoldMax;
// - after the commit, the other members get at most as long again as the commit took;
// - a round is awaited only up to the stage that the round before reached. So a slow member or a distant quorum delays
//   one round, and no further ones for as long as that member or quorum lags.
//
// Pure. Thread-compatible.
class ProposalGate {
 public:
  static constexpr absl::Duration kHoldMax = absl::Milliseconds(10);

  // How far the leader's last entry has come.
  enum class Stage { kAppended, kCommitted, kStoredEverywhere };

  // To be called after every change of the log's end or of its stage. A new `last` begins a round.
  void Observe(Index last, Stage stage, absl::Time now);

  // Proposals wait until then, unless Observe() ends the round earlier.
  absl::Time closed_until() const { return closed_until_; }

 private:
  Index last_;
  Stage stage_ = Stage::kStoredEverywhere;
  Stage awaited_ = Stage::kStoredEverywhere;
  absl::Time began_;
  absl::Time closed_until_ = absl::InfinitePast();
};

}  // namespace keel::raft
