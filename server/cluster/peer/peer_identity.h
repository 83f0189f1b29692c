#pragma once

// Who speaks: every connection between members begins with a PeerHello. It is compared with what this member knows of
// the other, and a stranger, a removed member, and a member that has forgotten what it promised are refused.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "base/url.h"
#include "proto/raft.pb.h"
#include "raft/message.h"
#include "raft/types.h"
#include "server/cluster/peer/live_ancestry.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Version of what members say to each other.
inline constexpr uint32_t kPeerFormat = 2;

struct PeerAddress {
  raft::MemberId id;
  std::vector<Url> urls;  // Tried in turn.
};

// An id as operators see it everywhere.
std::string HexId(uint64_t id);
inline std::string HexId(raft::MemberId id) { return HexId(id.value()); }

// Whether the cluster that a caller names is this member's.
absl::Status CheckCluster(uint64_t theirs, uint64_t ours);
// The same for foundings. Zero stands for an unknown founding and matches any.
absl::Status CheckFounding(uint64_t theirs, uint64_t ours);
// Checks both for a call on the peer port.
template <typename Request>
absl::Status CheckCaller(const Request& request, uint64_t cluster_id, uint64_t founding_id) {
  const absl::Status status = CheckCluster(request.cluster_id(), cluster_id);
  return status.ok() ? CheckFounding(request.founding_id(), founding_id) : status;
}

// The URLs of `texts` that can be dialled.
std::vector<Url> UsableUrls(const std::vector<std::string>& texts);

// What this process says of itself to everybody.
struct PeerSelf {
  uint64_t cluster_id = 0;
  raft::MemberId id;
  storage::DirectoryRecord directory = {};  // With id 0: not said, and not compared.
  uint64_t process = 0;                     // Chosen at random by every process.
  raft::EntryId recovered;                  // Term and last index that this process found on its disk.
  std::vector<std::string> peer_urls = {};  // Where it can be reached.
  uint64_t beginning = 0;                   // The founding's identity. If it is zero, a book supplies it.
  uint64_t former_beginning = 0;            // The identity before --force-new-cluster.
  bool is_admitted = true;                  // If false, the member neither calls nor accepts anybody until Admit().
  bool abstains = false;                    // The member knows that its log is shorter than it was.
  std::shared_ptr<LiveAncestry> ancestry = std::make_shared<LiveAncestry>();
  // This gets the ancestry of a caller with a later membership, and may refuse it. It must not block.
  std::function<absl::Status(const joining::Ancestry&)> check_later_side = nullptr;
  std::map<uint64_t, uint64_t> earlier_processes = {};  // As in PeerHello.
};

// The last process of a peer that this member has accepted.
struct PeerStart {
  uint64_t member_id = 0;
  storage::DirectoryRecord directory;
  uint64_t process = 0;

  friend bool operator==(const PeerStart&, const PeerStart&) = default;
};

// The members as the state has them.
struct PeerBook {
  uint64_t applied = 0;           // Log position of the state.
  uint64_t membership_index = 0;  // Of the newest change of members up to there.
  std::vector<storage::MemberRecord> members;
  std::vector<uint64_t> removed;
  uint64_t beginning = 0;  // StateStore::beginning()
};

PeerBook BookOf(const storage::StateStore& store);

// Thread-safe. Nothing here blocks.
class PeerIdentity {
 public:
  explicit PeerIdentity(PeerSelf self)
      : self_(std::move(self)), is_admitted_(self_.is_admitted), beginning_(self_.beginning) {}

  uint64_t cluster_id() const { return self_.cluster_id; }
  raft::MemberId self() const { return self_.id; }
  const PeerSelf& own() const { return self_; }

  // This member's data directory has been admitted to founding `id` (server/cluster/founding).
  void Admit(uint64_t id);
  bool is_admitted() const { return is_admitted_.load(std::memory_order_acquire); }
  uint64_t founding_id() const;
  // Decides about a call that names this cluster and founding. kUnavailable: the caller should try another member.
  absl::Status CheckCall(uint64_t cluster_id, uint64_t founding_id) const;

  // From now on these are the members. Until the first call, when `joining`, everybody of the cluster is welcome: who
  // belongs to it is what this member is waiting to be told.
  void SetJoining();
  void SetBook(PeerBook book);
  // Whether this member follows a leader or is one: then its history is that of a majority, and a caller with another one
  // is told that it is wrong. Before, either may be.
  void SetHasLeader(bool has_leader) { has_leader_.store(has_leader, std::memory_order_release); }
  bool has_leader() const { return has_leader_.load(std::memory_order_acquire); }
  // Log entry `index`, which is not applied yet, makes it a member; forgotten by a book from there or later.
  void Expect(raft::MemberId id, uint64_t index);
  bool Knows(raft::MemberId id) const;
  bool IsRemoved(raft::MemberId id) const;
  // Grows with every change of who is known.
  uint64_t epoch() const { return epoch_.load(std::memory_order_acquire); }

  // This process is reached at `urls`, whatever its state says; empty: where its state says.
  void SetMoved(std::vector<std::string> urls);
  std::vector<std::string> moved_to() const;

  raftpb::PeerHello HelloTo(raft::MemberId peer) const;

  struct Verdict {
    raftpb::PeerAck::Refusal refusal = raftpb::PeerAck::NONE;
    std::string reason;  // Says both sides, and what to do.
    // Accepted, and this member has not heard of it, or knows less than it does of the changes of members: it may have
    // moved since.
    std::optional<PeerAddress> newcomer;
    uint64_t newcomer_index = 0;  // See Expect().
    std::vector<Url> moved_to;    // Accepted, and it says that it is here and not where the list of members has it.

    bool accepted() const { return refusal == raftpb::PeerAck::NONE; }
    absl::Status status() const;  // kFailedPrecondition with the reason, or OK.
  };
  // Decides about a caller, and remembers what an accepted one has said.
  Verdict Greet(const raftpb::PeerHello& hello);
  // The same without remembering.
  Verdict Judge(const raftpb::PeerHello& hello) const;

  // A message of an accepted caller, whose hello named `process`: what it promises by it is remembered, so that a later
  // process on an older copy of its disk is known.
  void NotePromise(uint64_t process, const raft::Message& message);
  // These carry what Greet() has remembered from one process of this member to the next.
  std::vector<PeerStart> SeenStarts() const;
  void RecallStarts(const std::vector<PeerStart>& starts);

  // Passes a leader's message on to LiveAncestry::NoteLeader().
  absl::Status NoteLeader(const raftpb::PeerHello& hello, const raft::Message& message) const;

 private:
  // What a member was seen to be and to promise.
  struct Seen {
    storage::DirectoryRecord directory;
    uint64_t process = 0;
    raft::Term term;      // Said in durable words.
    raft::EntryId acked;  // Durable there, it said.
  };

  Verdict JudgeLocked(const raftpb::PeerHello& hello) const ABSL_SHARED_LOCKS_REQUIRED(mu_);
  // Where the caller says that it is; nullopt: nowhere.
  static std::optional<PeerAddress> AddressIn(const raftpb::PeerHello& hello);
  // Why `hello` cannot come from the member that `record` and `seen` are about; empty: it can.
  std::string WhyForgetful(const raftpb::PeerHello& hello) const ABSL_SHARED_LOCKS_REQUIRED(mu_);

  const PeerSelf self_;
  mutable absl::Mutex mu_;
  std::atomic<bool> has_leader_{false};
  std::atomic<bool> is_admitted_;
  uint64_t beginning_ ABSL_GUARDED_BY(mu_);
  std::vector<std::string> peer_urls_ ABSL_GUARDED_BY(mu_);  // This member's, as its state has them.
  std::vector<std::string> moved_to_ ABSL_GUARDED_BY(mu_);   // See SetMoved().
  bool joining_ ABSL_GUARDED_BY(mu_) = false;
  uint64_t membership_index_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<raft::MemberId, storage::DirectoryRecord> known_ ABSL_GUARDED_BY(mu_);
  std::map<raft::MemberId, uint64_t> expected_ ABSL_GUARDED_BY(mu_);  // By which entry.
  std::set<raft::MemberId> removed_ ABSL_GUARDED_BY(mu_);
  std::map<raft::MemberId, Seen> seen_ ABSL_GUARDED_BY(mu_);
  std::atomic<uint64_t> epoch_{0};
};

}  // namespace keel::server
