#pragma once

#include <cstdint>
#include <optional>
#include <span>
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
  // Notes that the entries from `first` to `last` are committed. They have one term. A snapshot has no `entries`.
  // Returns raft::DivergedError() if the leader has marked another entry under one of their ids.
  absl::Status NoteCommitted(raft::Index first, raft::EntryId last, std::span<const raft::Entry> entries = {});
  // Notes that a peer has sent Raft messages.
  void NoteHeard(raft::MemberId peer);
  // Adds what another member knows of the terms that both have committed. An observer hears from no leader, and learns
  // their processes only so.
  void Inherit(joining::Ancestry other);
  // Adds another member's marks as far as the two logs are known to agree. Not every member hears from every other.
  void InheritMarks(joining::Marks other);

  joining::Ancestry Get() const;
  // Returns zeroes if the ancestry is empty.
  joining::Ancestry::Term NewestTerm() const;
  joining::Marks marks() const;

 private:
  mutable absl::Mutex mu_;
  joining::Ancestry ancestry_ ABSL_GUARDED_BY(mu_);
  int unthinned_ ABSL_GUARDED_BY(mu_) = 0;    // This many marks have been added since ThinMarks().
  raft::Term led_term_ ABSL_GUARDED_BY(mu_);  // The newest term with a known leader.
  uint64_t leader_process_ ABSL_GUARDED_BY(mu_) = 0;
  int64_t led_since_ ABSL_GUARDED_BY(mu_) = 0;                              // As Ancestry.Term.began_at.
  std::optional<joining::Ancestry> leaders_ancestry_ ABSL_GUARDED_BY(mu_);  // It is gone once it has been inherited.
  joining::Marks leaders_marks_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
