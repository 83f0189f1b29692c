#include "raft/inline_write_policy.h"

#include <utility>
#include <variant>

namespace keel::raft {

void InlineWritePolicy::OnTurn(const Inbox& inbox, const CoreStatus& status, absl::Time now) {
  // A linearizable read at any member waits for peers' messages, and should not wait for a disk as well.
  bool has_read = !inbox.reads.empty();
  for (const Message& message : inbox.messages) {
    has_read |= std::holds_alternative<ReadIndexRequest>(message.body);
    if (const auto* heartbeat = std::get_if<Heartbeat>(&message.body); heartbeat != nullptr && !heartbeat->quiet) {
      has_read |= std::exchange(read_round_, heartbeat->read_round) != heartbeat->read_round;
    }
  }
  // A leader replicates a second writer's entry during the write of the first.
  const bool has_concurrent_writes = status.role == Role::kLeader && status.commit + 1 < status.last.index;
  if (has_read || has_concurrent_writes) paused_until_ = now + kPause;
  is_paused_ = now < paused_until_;
}

bool InlineWritePolicy::Allows(const LogJob& job, const MemberState& member) const {
  if (is_paused_ || member.last_write > kWriteTimeMax) return false;
  const auto* append = std::get_if<LogAppend>(&job);
  if (append == nullptr || append->batch.entries.empty()) return false;
  // The message that commits an earlier entry would wait for this write. An idle member's commits lag anyway.
  if (!member.is_idle && member.commit + 1 < append->batch.entries.front().id.index) return false;
  return BytesOf(append->batch.entries) <= kBytesMax;
}

}  // namespace keel::raft
