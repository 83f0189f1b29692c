#pragma once

// The numbers of Raft, each its own type so that they cannot mix.

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>
#include <ostream>
#include <vector>

#include "base/strong_int.h"

namespace keel::raft {

KEEL_STRONG_INT(Term, uint64_t);      // 0: before the first election.
KEEL_STRONG_INT(Index, uint64_t);     // Position in the log; the first entry is 1.
KEEL_STRONG_INT(MemberId, uint64_t);  // 0: nobody.
KEEL_STRONG_INT(ReadId, uint64_t);    // One attempt at a linearizable read; never used twice in a process.

inline constexpr MemberId kNobody{0};

// Terms and indexes that a peer claims beyond this are refused: far more than can ever be reached, and what is left to
// the end of the type keeps arithmetic with them from wrapping.
inline constexpr uint64_t kTermMax = uint64_t{1} << 62;
inline constexpr uint64_t kIndexMax = uint64_t{1} << 62;

// An entry's identity: two logs that hold the same one agree on everything up to it (Log Matching, Raft §5.3).
struct EntryId {
  Term term;
  Index index;

  friend constexpr bool operator==(EntryId, EntryId) = default;
};

inline std::ostream& operator<<(std::ostream& os, EntryId id) { return os << id.index << "@" << id.term; }

// Who votes and who only listens. Not empty `outgoing_voters` means joint consensus (Thesis §4.3): every decision needs
// a majority of `voters` and one of `outgoing_voters`. How it changes: membership.h.
struct Membership {
  std::vector<MemberId> voters;           // Ascending.
  std::vector<MemberId> outgoing_voters;  // Ascending.
  std::vector<MemberId> learners;         // Ascending. None of them votes.
  std::vector<MemberId> learners_next;    // Ascending. Outgoing voters that stay as learners when the joint one ends.
  std::vector<MemberId> observers;        // Ascending. No vote, and not the leader's followers: any member feeds them.

  bool is_joint() const { return !outgoing_voters.empty(); }
  bool IsVoter(MemberId id) const {
    return std::binary_search(voters.begin(), voters.end(), id) ||
           std::binary_search(outgoing_voters.begin(), outgoing_voters.end(), id);
  }
  bool IsLearner(MemberId id) const { return std::binary_search(learners.begin(), learners.end(), id); }
  bool IsObserver(MemberId id) const { return std::binary_search(observers.begin(), observers.end(), id); }
  // The leader replicates to it.
  bool IsReplica(MemberId id) const { return IsVoter(id) || IsLearner(id); }
  bool Contains(MemberId id) const { return IsReplica(id) || IsObserver(id); }

  friend bool operator==(const Membership&, const Membership&) = default;
};

// What the shell knows of a member that might feed this observer.
struct FeederHint {
  MemberId id;
  std::optional<uint64_t> round_trip_us;
  int preference = 0;  // 1: the operator's first choice, 2: the second, ...; 0: the operator has not named it.
};

// The term that travels with a feeder's snapshot: its sender does not claim to lead.
inline constexpr Term kFeederTerm{0};

// What is left on a member's disk for what the log brings.
enum class Room : uint8_t {
  kEnough,
  kLow,   // Little: somebody else should lead.
  kNone,  // Only what the member needs to free some: it should get no entries, if the others can do without it.
};

// What a member that lacks room, so has less than enough, is to its group.
enum class Need : uint8_t {
  kUnsaid,
  kSpared,  // A majority has room.
  kNeeded,  // None has: only what makes room should be proposed.
};

enum class Role { kFollower, kPreCandidate, kCandidate, kLeader };
const char* RoleName(Role role);  // "follower", ...

// What must survive a crash besides the entries (Raft fig. 2). `commit` may lag behind; it only speeds up a restart.
struct HardState {
  Term term;
  MemberId vote = kNobody;
  Index commit;
  // The log may lack entries that this member has acknowledged. Recovery sets it, and core_abstain.cc clears it.
  bool abstains = false;

  friend bool operator==(const HardState&, const HardState&) = default;
};

// What a snapshot stands for.
struct SnapshotMeta {
  EntryId last;  // The last entry it covers.
  Membership membership;

  friend bool operator==(const SnapshotMeta&, const SnapshotMeta&) = default;
};

}  // namespace keel::raft
