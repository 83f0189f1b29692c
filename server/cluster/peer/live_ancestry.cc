#include "server/cluster/peer/live_ancestry.h"

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "raft/divergence.h"
#include "server/cluster/peer/marks.h"

namespace keel::server {
namespace {

constexpr int kUnthinnedMarksMax = 128;

void InheritUpTo(raft::Index last, joining::Ancestry other, joining::Ancestry* own) {
  CutAncestry(last.value(), &other);
  *own = MergeAncestries(other, *own);
  ThinMarks(own->mutable_marks());
}

}  // namespace

absl::Status LiveAncestry::NoteLeader(raft::Term term, uint64_t process, const std::string& its_ancestry) {
  absl::MutexLock lock(&mu_);
  if (term < led_term_ || (term == led_term_ && process == leader_process_)) return absl::OkStatus();
  for (const joining::Ancestry::Term& known : ancestry_.terms()) {
    if (known.term() == term.value() && known.leader_process() != 0 && known.leader_process() != process)
      return absl::FailedPreconditionError(
          absl::StrCat("term ", known.term(), " has had another leader; run `keelctl doctor`"));
  }
  joining::Ancestry leaders;
  if (!leaders.ParseFromString(its_ancestry)) leaders.Clear();
  // This member may have committed more since it has accepted the leader's stream.
  if (FindFork(ancestry_, leaders).has_value())
    return absl::FailedPreconditionError("the logs of this member and the leader have forked; run `keelctl doctor`");
  led_term_ = term;
  leader_process_ = process;
  leaders_marks_ = leaders.marks();
  leaders_ancestry_ = std::move(leaders);
  // The term may be old. Only a leader that sends its ancestry corrects the time then, but at a founding none has one.
  const bool is_founding = EndOf(ancestry_).index <= raft::Index(1);
  led_since_ = its_ancestry.empty() && !is_founding ? 0 : absl::ToUnixMicros(absl::Now());
  return absl::OkStatus();
}

void LiveAncestry::NoteElection(raft::Term term, uint64_t process) {
  NoteLeader(term, process, "").IgnoreError();
  absl::MutexLock lock(&mu_);
  if (term == led_term_) led_since_ = absl::ToUnixMicros(absl::Now());
}

absl::Status LiveAncestry::NoteCommitted(raft::Index first, raft::EntryId last, std::span<const raft::Entry> entries) {
  joining::Ancestry::Term term;
  term.set_term(last.term.value());
  term.set_first_index(first.value());
  term.set_last_index(last.index.value());
  absl::MutexLock lock(&mu_);
  if (last.term == led_term_) {
    term.set_leader_process(leader_process_);
    term.set_began_at(led_since_);
  }
  ExtendAncestry(term, &ancestry_);
  for (const raft::Entry& entry : entries) {
    AddMark(entry, ancestry_.mutable_marks());
    // The entry was uncommitted when this member went down, so its hello has not shown the fork.
    if (HasOtherMark(leaders_marks_, entry)) return raft::DivergedError();
    unthinned_ = (unthinned_ + 1) % kUnthinnedMarksMax;
    if (unthinned_ == 0) ThinMarks(ancestry_.mutable_marks());
  }
  if (last.term != led_term_ || !leaders_ancestry_.has_value()) return absl::OkStatus();
  // A member that commits a leader's own entry shares that leader's past, also the part that came in a snapshot.
  InheritUpTo(last.index, *std::exchange(leaders_ancestry_, std::nullopt), &ancestry_);
  return absl::OkStatus();
}

void LiveAncestry::NoteHeard(raft::MemberId peer) {
  absl::MutexLock lock(&mu_);
  if (!ancestry_.terms().empty()) SetAnchor(peer.value(), EndOf(ancestry_).index.value(), ancestry_.mutable_marks());
}

void LiveAncestry::InheritMarks(joining::Marks other) {
  absl::MutexLock lock(&mu_);
  const std::optional<uint64_t> agreed = FindLastAgreement(ancestry_.marks(), other);
  if (!agreed.has_value() || FindFork(ancestry_.marks(), other).has_value()) return;
  CutMarks(*agreed, &other);
  *ancestry_.mutable_marks() = MergeMarks(other, ancestry_.marks());
  ThinMarks(ancestry_.mutable_marks());
}

void LiveAncestry::Inherit(joining::Ancestry other) {
  absl::MutexLock lock(&mu_);
  InheritUpTo(EndOf(ancestry_).index, std::move(other), &ancestry_);
}

joining::Ancestry LiveAncestry::Get() const {
  absl::MutexLock lock(&mu_);
  return ancestry_;
}

joining::Marks LiveAncestry::marks() const {
  absl::MutexLock lock(&mu_);
  return ancestry_.marks();
}

joining::Ancestry::Term LiveAncestry::NewestTerm() const {
  absl::MutexLock lock(&mu_);
  return ancestry_.terms().empty() ? joining::Ancestry::Term() : *ancestry_.terms().rbegin();
}

}  // namespace keel::server
