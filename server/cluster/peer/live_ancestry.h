#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "server/cluster/peer/ancestry.h"

namespace keel::server {

// The ancestry of a running member. Thread-safe. Nothing here blocks.
class LiveAncestry {
 public:
  explicit LiveAncestry(joining::Ancestry found = {}) : ancestry_(std::move(found)) {}

  // Notes which process leads a term, and the encoded ancestry of its hello. Fails if this member has committed
  // another's entries of that term.
  absl::Status NoteLeader(raft::Term term, uint64_t process, const std::string& its_ancestry);
  // Does the same for this member's own election.
  void NoteElection(raft::Term term, uint64_t process);
  // Notes that the entries from `first` to `last` are committed. They have one term.
  void NoteCommitted(raft::Index first, raft::EntryId last);
  // Adds what another member knows of the terms that both have committed. An observer hears from no leader, and learns
  // their processes only so.
  void Inherit(joining::Ancestry other);

  joining::Ancestry Get() const;
  // Returns the process that has led the term, or zero.
  uint64_t LeaderOf(raft::Term term) const;
  // Returns zeroes if the ancestry is empty.
  joining::Ancestry::Term NewestTerm() const;

 private:
  mutable absl::Mutex mu_;
  joining::Ancestry ancestry_ ABSL_GUARDED_BY(mu_);
  raft::Term led_term_ ABSL_GUARDED_BY(mu_);  // The newest term with a known leader.
  uint64_t leader_process_ ABSL_GUARDED_BY(mu_) = 0;
  int64_t led_since_ ABSL_GUARDED_BY(mu_) = 0;         // As Ancestry.Term.began_at.
  std::string leaders_ancestry_ ABSL_GUARDED_BY(mu_);  // Empty once it has been inherited.
};

}  // namespace keel::server
