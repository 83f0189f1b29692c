#pragma once

// An ancestry lists the committed entries that a member knows of, term by term. Raft keeps the ancestries of one
// founding in agreement, unless a majority forgets entries, as older copies of its directories do. The log has then
// forked. Raft alone can miss that, because both sides may use the same term, and because a snapshot is compared with
// nothing. Marks (marks.h) tell the sides apart where even the leader is the same. These functions do no I/O.

#include <cstdint>
#include <optional>
#include <span>
#include "absl/time/time.h"
#include "proto/joining.pb.h"
#include "raft/core.h"

namespace keel::server {

// An ancestry keeps the newest terms.
inline constexpr int kAncestryTermsMax = 4096;

// Returns the ancestry of a log that has these runs, and is committed up to `commit`.
joining::Ancestry AncestryOfLog(std::span<const raft::TermRun> runs, raft::Index commit);

// Returns the last entry that is known to be committed, or zeroes.
raft::EntryId EndOf(const joining::Ancestry& ancestry);

// Returns the term that has the committed entry with this index, or null.
const joining::Ancestry::Term* FindTermAt(const joining::Ancestry& ancestry, uint64_t index);

// Returns true if the ancestry has this entry from this leader. A leader of zero is unknown, and never matches.
bool HasEntry(const joining::Ancestry& ancestry, raft::EntryId entry, uint64_t leader_process);

// Returns the process that has led the term, or zero if that is unknown.
uint64_t LeaderOf(const joining::Ancestry& ancestry, uint64_t term);

// Raises the commit index to the ancestry's end if the log has that entry, so that Raft lets no leader replace it.
void RecallCommit(const joining::Ancestry& ancestry, raft::InitialState* initial);

// Returns what one committed entry says about its term.
joining::Ancestry::Term TermOf(raft::EntryId entry, uint64_t leader_process);

// Adds committed entries. If the ancestry disagrees, the member's data has been replaced, and only they count.
void ExtendAncestry(const joining::Ancestry::Term& term, joining::Ancestry* ancestry);

// Returns what both say. If they disagree, only `current` counts.
joining::Ancestry MergeAncestries(const joining::Ancestry& earlier, const joining::Ancestry& current);

// Drops what the ancestry says of the entries after `last_index`.
void CutAncestry(uint64_t last_index, joining::Ancestry* ancestry);

void KeepNewestTerms(int count, joining::Ancestry* ancestry);

// Returns the last entry from before the outage that the rollback has ended, or zero if the ancestry does not reach it.
uint64_t KeptIndex(const joining::Rollback& rollback, const joining::Ancestry& ancestry);

// Returns the lowest index at which the two are known to have different entries, or nullopt.
std::optional<uint64_t> FindFork(const joining::Ancestry& a, const joining::Ancestry& b);

// Returns true if an entry that this process has committed by that time is not one of the ancestry's. Both sides of a
// fork may use the same term. The processes then tell them apart, and only the times if one is unknown, which is zero.
bool RulesOut(const joining::Ancestry& ancestry, raft::EntryId entry, uint64_t leader_process, absl::Time committed_by);

// These return when the nearest term after or before `time` has begun. They pass over terms without a time, and return
// an infinite one if none is left.
absl::Time FirstElectionAfter(const joining::Ancestry& ancestry, absl::Time time);
absl::Time LastElectionBefore(const joining::Ancestry& ancestry, absl::Time time);

// Returns true if `later` has dropped all the terms that `earlier` knows, so that a fork would not show.
bool IsTooOldToCompare(const joining::Ancestry& earlier, const joining::Ancestry& later);

// Returns true if the two members must not exchange entries or states.
bool MayHaveForked(const joining::Ancestry& a, const joining::Ancestry& b);

// Returns true if both have committed the entry `index`, and agree up to it.
bool AgreeUpTo(uint64_t index, joining::Ancestry a, const joining::Ancestry& b);

}  // namespace keel::server
