#pragma once

// The inputs of raft::Driver.

#include <cstddef>
#include <functional>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "raft/message.h"
#include "raft/node.h"
#include "raft/ready.h"

namespace keel::raft {

struct PendingProposal {
  Payload payload;
  absl::Time deadline;
};

struct PendingRead {
  absl::Time deadline;
  ReadDone done;
};

// The rare inputs of the driver.
struct Fetched {
  MemberId follower;
  std::vector<Entry> entries;
};
struct Unreachable {
  MemberId peer;
};
struct Reachable {
  MemberId peer;
};
struct SnapshotSent {
  MemberId follower;
  absl::Status status;
  EntryId last;
};
struct SnapshotOffer {
  MemberId from;
  Term term;
  SnapshotMeta meta;
  std::function<void(bool)> decided;
};
// The state machine has switched to a snapshot; the log has yet to be reset.
struct StateInstalled {
  SnapshotMeta meta;
};
// The log has been reset, too.
struct Installed {
  SnapshotMeta meta;
};
struct LogTruncated {
  Index through;
};
struct PeerDied {
  MemberId peer;
};
struct RoomChanged {
  Room room;
};
struct MembershipRequest {
  MembershipChange change;
  Payload context;
  absl::Time deadline;
  ChangeDone done;
};
struct TransferRequest {
  MemberId target;
  absl::Time deadline;
  ChangeDone done;
};
using Event = std::variant<Fetched, Unreachable, Reachable, SnapshotSent, SnapshotOffer, StateInstalled, Installed,
                           LogTruncated, PeerDied, RoomChanged, MembershipRequest, TransferRequest>;

// Everything that has come in for the driver since its last turn. Order is kept within a kind, which is all that
// Raft asks for.
struct Inbox {
  std::vector<Message> messages;
  std::vector<PendingProposal> proposals;
  std::vector<PendingRead> reads;
  std::vector<Event> events;
  size_t appends_done = 0;               // LogAppend jobs that have completed.
  std::optional<AppendTicket> appended;  // The newest durable append; covers all before it.
  Index applied;                         // 0: no news.

  void Clear() {
    messages.clear();
    proposals.clear();
    reads.clear();
    events.clear();
    appends_done = 0;
    appended.reset();
    applied = Index(0);
  }

  // Cheaper than std::swap, which moves the whole three times.
  void Swap(Inbox& other) {
    messages.swap(other.messages);
    proposals.swap(other.proposals);
    reads.swap(other.reads);
    events.swap(other.events);
    std::swap(appends_done, other.appends_done);
    std::swap(appended, other.appended);
    std::swap(applied, other.applied);
  }
};

// Holds reads that have their read index until the state machine has applied that index.
class ReadWaiters {
 public:
  virtual ~ReadWaiters() = default;
  // Answers at once the reads that need not wait.
  virtual void Add(Index index, std::vector<PendingRead> reads) = 0;
  // Answers the reads past their deadline with kDeadlineExceeded.
  virtual void Expire(absl::Time now) = 0;
};

}  // namespace keel::raft
