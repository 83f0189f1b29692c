#pragma once

// What a member knows only as long as it plays a role. Each is one alternative of Core::Impl::role_, made when the role
// begins and gone when it ends, so that nothing of an old role can be mistaken for the new one's.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "raft/election.h"
#include "raft/feeder_choice.h"
#include "raft/membership.h"
#include "raft/message.h"
#include "raft/options.h"
#include "raft/read_index.h"
#include "raft/tracker.h"
#include "raft/types.h"

namespace keel::raft {

struct FollowerRole {
  MemberId leader = kNobody;  // Of this term, as far as known.
  uint64_t since = 0;         // Tick at which this role began.
  uint64_t heard_at = 0;      // Tick at which it was last heard of.
  Need need = Need::kUnsaid;  // What it last said of this member's lack of room.
  // The newest pre-vote request that loyalty to the leader let go unanswered, and when it came.
  std::optional<Message> ignored_pre_vote;
  uint64_t ignored_at = 0;
  Index conditional_commit;  // The highest Heartbeat::conditional_commit of this term.
  bool leader_repairs_another = false;  // As the last heartbeat said.
};

// The state of a member that abstains (core_abstain.cc). It outlasts terms and leaders.
struct Abstention {
  uint64_t repair_id = 0;  // Tells a leader's answer to this process from its answers to earlier ones.
  Term since;              // The term at the start. No lost entry was acknowledged in a later one.
  std::optional<EntryId> repaired_at;  // A leader's last entry at some moment after the start.

  template <typename Sink>
  void DescribeTo(Sink& sink) const {
    sink(repair_id, since, repaired_at);
  }
};

// What an observer knows beside FollowerRole; it outlasts terms and leaders.
struct Observing {
  FeederChoice choice;
  uint64_t epoch = 0;          // Of the feed that was last asked for; never 0.
  std::vector<MemberId> path;  // As the feeder last said it.
  // Taken since the last acknowledgement.
  size_t messages = 0;
  size_t bytes = 0;
};

// Of a pre-candidate, too: Election::kind() tells.
using CandidateRole = Election;

// Leadership is being handed over (Thesis §3.10).
struct Transfer {
  MemberId target;
  uint64_t started_at = 0;
  bool asked = false;  // TimeoutNow was sent since the last tick.
};

// The entries of one ForwardProposal.
struct ForwardedEntries {
  MemberId from = kNobody;
  Index first;
  Index last;

  template <typename Sink>
  void DescribeTo(Sink& sink) const {
    sink(from, first, last);
  }
};

// `follower` was told to commit `index` as soon as that entry is on its disk (core_conditional_commit.cc).
struct ConditionalCommit {
  MemberId follower = kNobody;
  Index index;
  uint64_t unmet_in_round = 0;  // The last read round in which the follower had not stored the entry.

  template <typename Sink>
  void DescribeTo(Sink& sink) const {
    sink(follower, index, unmet_in_round);
  }
};

struct LeaderRole {
  // `options` and `memberships` outlive it; `last` is the log's, `round` the newest read round of earlier leaderships.
  LeaderRole(const CoreOptions& options, const MembershipHistory& memberships, Index last, uint64_t now, uint64_t round)
      : tracker(options, memberships, last + 1, now), reads(round), term_start(last + 1), since(now) {}

  ProgressTracker tracker;
  ReadRounds reads;
  Index term_start;              // The no-op of this term.
  Term previous_term;            // Of the entry before term_start.
  uint64_t since;                // Tick at which this role began.
  size_t uncommitted_bytes = 0;  // Of entries from term_start on.
  int heartbeat_elapsed = 0;
  bool flush = true;  // There may be something to send; TakeReady looks.
  std::optional<Transfer> transfer;
  uint64_t yield_at = 0;                   // Not before this tick does it hand over, again, for want of room.
  ForwardedEntries conditional_candidate;  // The newest whose sender accepts a conditional commit.
  ConditionalCommit conditional;           // The last one sent.
};

}  // namespace keel::raft
