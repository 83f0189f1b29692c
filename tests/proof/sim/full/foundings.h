#pragma once

// The foundings of one world. Members that have lost their directories may found a second cluster, so each founding has
// an oracle of its own. Clients and the operator use the first founding.

#include <cstdint>
#include <map>
#include <utility>

#include "tests/proof/sim/full/oracle.h"

namespace keel::sim {

class Foundings {
 public:
  Foundings(World* world, Ledger* ledger, bool waits_for_all);

  // Zero until a member has been admitted.
  uint64_t first() const { return first_; }
  // The id zero stands for the first founding.
  Oracle& OracleOf(uint64_t id);

  // A member that has lost both copies of its founding's identity may take this fingerprint for it, and is then refused
  // like a member of a second founding (server/cluster/founding/README.md).
  void OnInitialState(uint64_t fingerprint) { fingerprint_ = fingerprint; }
  // These two throw Violation.
  void OnAdmitted(int node, uint64_t directory_id, uint64_t id);
  void OnAccepted(int node, uint64_t id, int caller, uint64_t callers_id);
  // The member's disk has been damaged, so it may not know its founding or its ballots any more.
  void OnDamaged(int node);

 private:
  World& world_;
  Ledger& ledger_;
  const bool waits_for_all_;
  bool has_damage_ = false;
  uint64_t first_ = 0;
  uint64_t fingerprint_ = 0;
  std::map<uint64_t, Oracle> oracles_;
  std::map<int, uint64_t> ids_;                               // By node.
  std::map<std::pair<uint64_t, int>, uint64_t> directories_;  // By founding and node.

  Invariant one_cluster_;
  Invariant one_directory_;
  Invariant never_mix_;
  Mark second_founding_;
};

}  // namespace keel::sim
