#include "server/cluster/peer/ancestry.h"

#include <algorithm>
#include "server/cluster/peer/marks.h"

namespace keel::server {
namespace {

using joining::Ancestry;

// A term has one leader, and its entries lie after those of all lower terms.
std::optional<uint64_t> FindConflict(const Ancestry::Term& a, const Ancestry::Term& b) {
  if (a.term() == b.term()) {
    if (a.leader_process() == b.leader_process() || a.leader_process() == 0 || b.leader_process() == 0)
      return std::nullopt;
    return std::min(a.first_index(), b.first_index());
  }
  const Ancestry::Term& lower = a.term() < b.term() ? a : b;
  const Ancestry::Term& higher = a.term() < b.term() ? b : a;
  return lower.last_index() >= higher.first_index() ? std::optional(higher.first_index()) : std::nullopt;
}

// Returns the position that the term has in the ancestry, or would have.
int PlaceOf(const Ancestry::Term& term, const Ancestry& ancestry) {
  const auto is_lower = [&term](const Ancestry::Term& each) { return each.term() < term.term(); };
  return static_cast<int>(std::partition_point(ancestry.terms().begin(), ancestry.terms().end(), is_lower) -
                          ancestry.terms().begin());
}

std::optional<uint64_t> LowerFork(std::optional<uint64_t> a, std::optional<uint64_t> b) {
  return !a.has_value() || (b.has_value() && b < a) ? b : a;
}

// The indexes ascend with the terms, so a term that agrees with its neighbours agrees with all.
std::optional<uint64_t> FindConflict(const Ancestry::Term& term, const Ancestry& ancestry) {
  std::optional<uint64_t> fork;
  const int place = PlaceOf(term, ancestry);
  for (int i = std::max(place - 1, 0); i < std::min(place + 2, ancestry.terms_size()); ++i)
    fork = LowerFork(fork, FindConflict(term, ancestry.terms(i)));
  return fork;
}

}  // namespace

Ancestry AncestryOfLog(std::span<const raft::TermRun> runs, raft::Index commit) {
  Ancestry ancestry;
  for (size_t i = 0; i < runs.size() && runs[i].first <= commit; ++i) {
    if (runs[i].first == raft::Index(0)) continue;
    Ancestry::Term term;
    term.set_term(runs[i].term.value());
    term.set_first_index(runs[i].first.value());
    term.set_last_index(i + 1 < runs.size() ? runs[i + 1].first.value() - 1 : commit.value());
    ExtendAncestry(term, &ancestry);
  }
  CutAncestry(commit.value(), &ancestry);
  return ancestry;
}

raft::EntryId EndOf(const Ancestry& ancestry) {
  if (ancestry.terms().empty()) return {};
  return {raft::Term(ancestry.terms().rbegin()->term()), raft::Index(ancestry.terms().rbegin()->last_index())};
}

const Ancestry::Term* FindTermAt(const Ancestry& ancestry, uint64_t index) {
  const auto found = std::ranges::find_if(ancestry.terms(), [index](const Ancestry::Term& term) {
    return term.first_index() <= index && index <= term.last_index();
  });
  return found != ancestry.terms().end() ? &*found : nullptr;
}

bool HasEntry(const Ancestry& ancestry, raft::EntryId entry, uint64_t leader_process) {
  return leader_process != 0 && std::ranges::any_of(ancestry.terms(), [&](const Ancestry::Term& term) {
           return term.term() == entry.term.value() && term.leader_process() == leader_process &&
                  entry.index.value() <= term.last_index();
         });
}

uint64_t LeaderOf(const Ancestry& ancestry, uint64_t term) {
  const auto found = std::ranges::lower_bound(ancestry.terms(), term, {}, &Ancestry::Term::term);
  return found != ancestry.terms().end() && found->term() == term ? found->leader_process() : 0;
}

void RecallCommit(const Ancestry& ancestry, raft::InitialState* initial) {
  const raft::EntryId end = EndOf(ancestry);
  if (end.index <= initial->last && !initial->hard_state.abstains &&
      EndOf(AncestryOfLog(initial->term_runs, end.index)) == end)
    initial->hard_state.commit = std::max(initial->hard_state.commit, end.index);
}

Ancestry::Term TermOf(raft::EntryId entry, uint64_t leader_process) {
  Ancestry::Term term;
  term.set_term(entry.term.value());
  term.set_first_index(entry.index.value());
  term.set_last_index(entry.index.value());
  term.set_leader_process(leader_process);
  return term;
}

void ExtendAncestry(const Ancestry::Term& term, Ancestry* ancestry) {
  if (FindConflict(term, *ancestry).has_value()) ancestry->Clear();
  auto& terms = *ancestry->mutable_terms();
  const int place = PlaceOf(term, *ancestry);
  if (place == terms.size() || terms[place].term() != term.term()) {
    *terms.Add() = term;
    std::rotate(terms.pointer_begin() + place, terms.pointer_end() - 1, terms.pointer_end());
  }
  Ancestry::Term& known = terms[place];
  known.set_first_index(std::min(known.first_index(), term.first_index()));
  known.set_last_index(std::max(known.last_index(), term.last_index()));
  if (term.leader_process() != 0) known.set_leader_process(term.leader_process());
  if (term.began_at() != 0 && (known.began_at() == 0 || term.began_at() < known.began_at()))
    known.set_began_at(term.began_at());
  KeepNewestTerms(kAncestryTermsMax, ancestry);
}

Ancestry MergeAncestries(const Ancestry& earlier, const Ancestry& current) {
  if (FindFork(earlier, current).has_value()) return current;
  Ancestry merged = earlier;
  for (const Ancestry::Term& term : current.terms()) ExtendAncestry(term, &merged);
  if (current.has_marks()) *merged.mutable_marks() = MergeMarks(earlier.marks(), current.marks());
  if (current.is_truncated()) merged.set_is_truncated(true);
  return merged;
}

void CutAncestry(uint64_t last_index, Ancestry* ancestry) {
  auto& terms = *ancestry->mutable_terms();
  while (!terms.empty() && terms.rbegin()->first_index() > last_index) terms.RemoveLast();
  if (terms.empty()) return ancestry->Clear();
  terms.rbegin()->set_last_index(std::min(terms.rbegin()->last_index(), last_index));
  if (ancestry->has_marks()) CutMarks(last_index, ancestry->mutable_marks());
}

void KeepNewestTerms(int count, Ancestry* ancestry) {
  if (ancestry->terms_size() <= count) return;
  ancestry->mutable_terms()->DeleteSubrange(0, ancestry->terms_size() - count);
  ancestry->set_is_truncated(true);
}

uint64_t KeptIndex(const joining::Rollback& rollback, const Ancestry& ancestry) {
  uint64_t forced_index = UINT64_MAX;  // A recovery removes the other members in a term without a leader.
  for (const Ancestry::Term& term : ancestry.terms()) {
    if (term.first_index() <= rollback.index() && rollback.index() <= term.last_index())
      return std::min(forced_index, term.first_index()) - 1;
    forced_index = term.began_at() == 0 ? term.first_index() : UINT64_MAX;
  }
  return 0;
}

std::optional<uint64_t> FindFork(const Ancestry& a, const Ancestry& b) {
  std::optional<uint64_t> fork = FindFork(a.marks(), b.marks());
  for (const Ancestry::Term& term : a.terms()) fork = LowerFork(fork, FindConflict(term, b));
  return fork;
}

bool RulesOut(const Ancestry& ancestry, raft::EntryId entry, uint64_t leader_process, absl::Time committed_by) {
  const Ancestry::Term term = TermOf(entry, leader_process);
  const auto began_later = [&](const Ancestry::Term& each) {
    if (leader_process != 0 && each.leader_process() != 0) return false;
    return each.term() == term.term() && absl::FromUnixMicros(each.began_at()) > committed_by;
  };
  return FindConflict(term, ancestry).has_value() || std::ranges::any_of(ancestry.terms(), began_later);
}

absl::Time FirstElectionAfter(const Ancestry& ancestry, absl::Time time) {
  absl::Time first = absl::InfiniteFuture();
  for (const Ancestry::Term& term : ancestry.terms()) {
    if (const absl::Time began = absl::FromUnixMicros(term.began_at()); began > time) first = std::min(first, began);
  }
  return first;
}

absl::Time LastElectionBefore(const Ancestry& ancestry, absl::Time time) {
  absl::Time last = absl::InfinitePast();
  for (const Ancestry::Term& term : ancestry.terms()) {
    const absl::Time began = absl::FromUnixMicros(term.began_at());
    if (term.began_at() != 0 && began < time) last = std::max(last, began);
  }
  return last;
}

bool IsTooOldToCompare(const Ancestry& earlier, const Ancestry& later) {
  return later.is_truncated() && !earlier.terms().empty() && !later.terms().empty() &&
         EndOf(earlier).term.value() < later.terms(0).term();
}

bool MayHaveForked(const Ancestry& a, const Ancestry& b) {
  return IsTooOldToCompare(a, b) || IsTooOldToCompare(b, a) || FindFork(a, b).has_value();
}

bool AgreeUpTo(uint64_t index, Ancestry a, const Ancestry& b) {
  CutAncestry(index, &a);
  return FindTermAt(a, index) != nullptr && FindTermAt(b, index) != nullptr && !MayHaveForked(a, b);
}

}  // namespace keel::server
