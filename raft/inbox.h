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

// The following structs are the infrequent events that the driver receives in Inbox::events.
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
// The state machine has switched to a snapshot, and the log has been reset.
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

// Holds the input that arrived since the last Driver::Turn(). Order is kept only within each kind of input, which is
// enough for Raft.
struct Inbox {
  std::vector<Message> messages;
  std::vector<PendingProposal> proposals;
  std::vector<PendingRead> reads;
  std::vector<Event> events;
  size_t appends_done = 0;               // The number of LogAppend jobs that have completed.
  std::optional<AppendTicket> appended;  // The newest durable append. All earlier ones are durable too.
  Index applied;                         // Zero if the applied index has not changed.

  void Clear() {
    messages.clear();
    proposals.clear();
    reads.clear();
    events.clear();
    appends_done = 0;
    appended.reset();
    applied = Index(0);
  }

  // Swaps field by field, which is cheaper than the three moves of std::swap.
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

// Holds each read until the state machine has applied the log up to its read index.
class ReadWaiters {
 public:
  virtual ~ReadWaiters() = default;
  // Holds `reads` until `index` is applied, or answers them at once if it already is.
  virtual void Add(Index index, std::vector<PendingRead> reads) = 0;
  // Answers the reads past their deadline with kDeadlineExceeded.
  virtual void Expire(absl::Time now) = 0;
};

}  // namespace keel::raft
