#pragma once

// What members say to each other, as values. wire.h turns them into bytes and back.

#include <optional>
#include <variant>
#include <vector>

#include "raft/entry.h"
#include "raft/types.h"

namespace keel::raft {

struct VoteRequest {
  EntryId last;           // The candidate's last entry (Raft §5.4.1).
  bool pre_vote = false;  // Only asks; nobody changes state (Thesis §9.6).
  bool transfer = false;  // The leader wants it: stickiness does not apply (Thesis §3.10).

  friend bool operator==(const VoteRequest&, const VoteRequest&) = default;
};
struct VoteResponse {
  bool granted = false;
  bool pre_vote = false;

  friend bool operator==(const VoteResponse&, const VoteResponse&) = default;
};
struct AppendRequest {
  EntryId prev;
  std::vector<Entry> entries;
  Index commit;
  uint64_t read_round = 0;  // The leader's newest ReadIndex round; echoed in the answer.

  friend bool operator==(const AppendRequest&, const AppendRequest&) = default;
};
struct AppendResponse {
  bool rejected = false;
  Index index;   // Accepted: last index known to match the leader, and durable. Rejected: the `prev` that was refused.
  EntryId hint;  // Rejected: at or below here the logs may agree (Raft §5.3, the optimisation).
  uint64_t read_round = 0;

  friend bool operator==(const AppendResponse&, const AppendResponse&) = default;
};
struct Heartbeat {
  EntryId commit;  // Of an entry that the follower has acknowledged in this term; none: zero.
  uint64_t read_round = 0;
  bool quiet = false;         // Only tells of the commit; wants no answer.
  Need need = Need::kUnsaid;  // What the leader makes of the receiver's lack of room. Nothing, when quiet.
  // This entry of the message's term is committed once the receiver has stored it; none: zero.
  Index conditional_commit;
  // These answer HeartbeatResponse::repair_id: the receiver may vote again once it has stored the entry `repair_through`
  // of the message's term.
  uint64_t repair_id = 0;
  Index repair_through;
  bool repairs_another = false;  // Another follower abstains. Not said when quiet.

  friend bool operator==(const Heartbeat&, const Heartbeat&) = default;
};
struct HeartbeatResponse {
  uint64_t read_round = 0;
  Room room = Room::kEnough;
  bool condition_unmet = false;  // The heartbeat's conditional_commit is beyond the sender's durable log.
  uint64_t repair_id = 0;        // Nonzero while the sender abstains. Every start chooses a new one.

  friend bool operator==(const HeartbeatResponse&, const HeartbeatResponse&) = default;
};
struct ReadIndexRequest {
  ReadId id;  // Of the asking member.

  friend bool operator==(const ReadIndexRequest&, const ReadIndexRequest&) = default;
};
struct ReadIndexResponse {
  ReadId id;
  Index index;

  friend bool operator==(const ReadIndexResponse&, const ReadIndexResponse&) = default;
};
struct ForwardProposal {
  std::vector<Payload> payloads;
  bool accepts_conditional_commit = false;  // False from versions that ignore Heartbeat::conditional_commit.

  friend bool operator==(const ForwardProposal&, const ForwardProposal&) = default;
};
// Sent by a member that has installed a snapshot, to its leader.
struct SnapshotInstalled {
  EntryId last;

  friend bool operator==(const SnapshotInstalled&, const SnapshotInstalled&) = default;
};
// Stand for election at once: your leader wants you to take over (Thesis §3.10).
struct TimeoutNow {
  friend bool operator==(const TimeoutNow&, const TimeoutNow&) = default;
};
// From an observer to the member that feeds it, or that might. Its term means nothing to the receiver.
struct FeedRequest {
  enum class Kind : uint8_t {
    kProbe,    // Asks for one offer.
    kEntries,  // Starts or continues the feed.
    kPause,    // Continues the feed without entries.
    kStop,
  };
  Kind kind = Kind::kProbe;
  uint64_t epoch = 0;  // A new one restarts the feed after `commit`.
  Index commit;
  Index durable;  // Acknowledges entries, for flow control only.

  friend bool operator==(const FeedRequest&, const FeedRequest&) = default;
};
// To an observer: committed entries, a heartbeat of its feeder, or an offer to feed it.
struct Feed {
  MemberId leader = kNobody;   // Of the message's term. kNobody: the sender hears none, or cannot feed.
  Index commit;                // The sender's.
  std::vector<MemberId> path;  // The observers through which the log reaches the receiver, the sender last.
  uint64_t epoch = 0;          // Of the request that is served; 0: an offer.
  Index prev;                  // The last index sent before this message.
  std::vector<Entry> entries;
  Term prev_term = {};  // Zero if the sender does not know it, and from versions before 0.4.

  friend bool operator==(const Feed&, const Feed&) = default;
};

using MessageBody = std::variant<VoteRequest, VoteResponse, AppendRequest, AppendResponse, Heartbeat, HeartbeatResponse,
                                 ReadIndexRequest, ReadIndexResponse, ForwardProposal, SnapshotInstalled, TimeoutNow,
                                 FeedRequest, Feed>;

struct Message {
  MemberId from;
  MemberId to;
  Term term;  // The sender's; in a pre-vote request and its grant, the term the candidate would stand in.
  MessageBody body;

  friend bool operator==(const Message&, const Message&) = default;
};

// What it weighs in flow control and in queue limits, in bytes.
size_t MessageBytes(const Message& message);
const char* MessageName(const Message& message);  // "AppendRequest", ...
// Only the leader of its term sends it, and says so by it.
bool IsFromLeader(const Message& message);

}  // namespace keel::raft
