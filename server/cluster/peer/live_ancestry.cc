#include "server/cluster/peer/live_ancestry.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"

namespace keel::server {
namespace {

void InheritUpTo(raft::Index last, joining::Ancestry other, joining::Ancestry* own) {
  CutAncestry(last.value(), &other);
  *own = MergeAncestries(other, *own);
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
  led_term_ = term;
  leader_process_ = process;
  leaders_ancestry_ = its_ancestry;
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

void LiveAncestry::NoteCommitted(raft::Index first, raft::EntryId last) {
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
  if (last.term != led_term_ || leaders_ancestry_.empty()) return;
  // A member that commits a leader's own entry shares that leader's past, also the part that came in a snapshot.
  joining::Ancestry inherited;
  if (!inherited.ParseFromString(std::exchange(leaders_ancestry_, ""))) return;
  InheritUpTo(last.index, std::move(inherited), &ancestry_);
}

void LiveAncestry::Inherit(joining::Ancestry other) {
  absl::MutexLock lock(&mu_);
  InheritUpTo(EndOf(ancestry_).index, std::move(other), &ancestry_);
}

uint64_t LiveAncestry::LeaderOf(raft::Term term) const {
  absl::MutexLock lock(&mu_);
  const auto found = std::ranges::lower_bound(ancestry_.terms(), term.value(), {}, &joining::Ancestry::Term::term);
  return found != ancestry_.terms().end() && found->term() == term.value() ? found->leader_process() : 0;
}

joining::Ancestry LiveAncestry::Get() const {
  absl::MutexLock lock(&mu_);
  return ancestry_;
}

joining::Ancestry::Term LiveAncestry::NewestTerm() const {
  absl::MutexLock lock(&mu_);
  return ancestry_.terms().empty() ? joining::Ancestry::Term() : *ancestry_.terms().rbegin();
}

}  // namespace keel::server
