#include "server/cluster/peer/ancestry.h"

#include <algorithm>
#include <map>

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

}  // namespace

Ancestry AncestryOfLog(std::span<const raft::TermRun> runs, raft::Index commit) {
  Ancestry ancestry;
  for (size_t i = runs.size() - std::min<size_t>(runs.size(), kAncestryTermsMax); i < runs.size(); ++i) {
    if (runs[i].first == raft::Index(0)) continue;
    Ancestry::Term& term = *ancestry.add_terms();
    term.set_term(runs[i].term.value());
    term.set_first_index(runs[i].first.value());
    term.set_last_index(i + 1 < runs.size() ? runs[i + 1].first.value() - 1 : commit.value());
  }
  CutAncestry(commit.value(), &ancestry);
  return ancestry;
}

Ancestry MergeAncestries(const Ancestry& earlier, const Ancestry& current) {
  if (FindFork(earlier, current).has_value()) return current;
  std::map<uint64_t, Ancestry::Term> terms;
  for (const Ancestry* const ancestry : {&earlier, &current}) {
    for (const Ancestry::Term& term : ancestry->terms()) {
      Ancestry::Term& known = terms.try_emplace(term.term(), term).first->second;
      known.set_first_index(std::min(known.first_index(), term.first_index()));
      known.set_last_index(std::max(known.last_index(), term.last_index()));
      if (term.leader_process() != 0) known.set_leader_process(term.leader_process());
    }
  }
  while (terms.size() > kAncestryTermsMax) terms.erase(terms.begin());
  Ancestry merged;
  for (auto& [number, term] : terms) *merged.add_terms() = std::move(term);
  return merged;
}

void CutAncestry(uint64_t last_index, Ancestry* ancestry) {
  auto& terms = *ancestry->mutable_terms();
  while (!terms.empty() && terms.rbegin()->first_index() > last_index) terms.RemoveLast();
  if (!terms.empty()) terms.rbegin()->set_last_index(std::min(terms.rbegin()->last_index(), last_index));
}

std::optional<uint64_t> FindFork(const Ancestry& a, const Ancestry& b) {
  std::optional<uint64_t> fork;
  // The bounds also hold for an ancestry from the network.
  for (int i = 0; i < std::min(a.terms_size(), kAncestryTermsMax); ++i) {
    for (int k = 0; k < std::min(b.terms_size(), kAncestryTermsMax); ++k) {
      if (const std::optional<uint64_t> at = FindConflict(a.terms(i), b.terms(k)); at.has_value())
        fork = std::min(*at, fork.value_or(*at));
    }
  }
  return fork;
}

}  // namespace keel::server
