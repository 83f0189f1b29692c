#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"
#include "raft/core.h"
#include "raft/inbox.h"
#include "raft/jobs.h"

namespace keel::raft {

// Decides whether the thread that read an entry from a peer also writes the entry to the log (README.md, "Inline log
// writes"). That saves waking the log writer, but peers' messages wait meanwhile.
//
// Thread-compatible.
class InlineWritePolicy {
 public:
  static constexpr absl::Duration kWriteTimeMax = absl::Milliseconds(1);
  static constexpr size_t kBytesMax = 16 << 10;
  static constexpr absl::Duration kPause = absl::Milliseconds(100);

  struct MemberState {
    Index commit;
    absl::Duration last_write;  // How long the log's previous write took.
    bool is_idle = false;       // See NodeOptions::is_idle.
  };

  // To be called before every turn, with the turn's inputs.
  void OnTurn(const Inbox& inbox, const CoreStatus& status, absl::Time now);

  bool Allows(const LogJob& job, const MemberState& member) const;

 private:
  uint64_t read_round_ = 0;  // Of the leader's last heartbeat.
  absl::Time paused_until_ = absl::InfinitePast();
  bool is_paused_ = false;
};

}  // namespace keel::raft
