#pragma once

// Tracks the cluster bootstraps (foundings) of one simulation. Members that have lost their data directories may
// bootstrap a second cluster, so each cluster has its own oracle. Clients and the operator use the first cluster.

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "tests/proof/sim/full/oracle.h"

namespace keel::sim {

class Foundings {
 public:
  Foundings(World* world, Ledger* ledger, bool waits_for_all, int initial_members);

  // Returns the founding id of the first cluster bootstrapped, or zero if no member has been admitted yet.
  uint64_t first() const { return first_; }
  // Returns the oracle of the cluster with founding id `id`. Zero means the first cluster.
  Oracle& OracleOf(uint64_t id);

  // Records the initial state's fingerprint. A member whose founding id is lost to damage may use it as its id. Peers
  // refuse that member, so OnAdmitted() ignores it (server/cluster/founding/README.md).
  void OnInitialState(uint64_t fingerprint) { fingerprint_ = fingerprint; }
  // These two throw Violation if the event breaks an invariant.
  void OnAdmitted(int node, uint64_t directory_id, uint64_t id);
  void OnAccepted(int node, uint64_t id, int caller, uint64_t callers_id);
  // Forgets which cluster `node` belongs to, because disk damage may have erased its bootstrap records.
  void OnDamaged(int node);

 private:
  World& world_;
  Ledger& ledger_;
  const bool waits_for_all_;
  const int initial_members_;  // They are the nodes from 1 up to this one.
  std::set<int> damaged_initial_members_;
  bool has_damage_ = false;
  uint64_t first_ = 0;
  uint64_t fingerprint_ = 0;
  std::map<uint64_t, Oracle> oracles_;
  // Maps each node to the id of the cluster bootstrap (founding) that admitted it.
  std::map<int, uint64_t> ids_;
  // Maps (founding id, node) to the id of the first data directory admitted.
  std::map<std::pair<uint64_t, int>, uint64_t> directories_;

  Invariant one_cluster_;
  Invariant one_directory_;
  Invariant never_mix_;
  Mark second_founding_;
};

}  // namespace keel::sim
