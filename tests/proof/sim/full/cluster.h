#pragma once

// A simulated cluster of whole members with its clients and faults, and the phases of its run: faults for a while, then
// none, then everything must work within a bound.
//
// Owned by one thread.

#include <deque>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "server/cluster/membership/member_rules.h"
#include "tests/proof/sim/fault_schedule.h"
#include "tests/proof/sim/full/client.h"
#include "tests/proof/sim/full/options.h"
#include "tests/proof/sim/full/oracle.h"
#include "tests/proof/sim/full/replica.h"
#include "tests/proof/sim/full/tree_client.h"
#include "tests/proof/sim/ledger.h"
#include "tests/proof/sim/link_cuts.h"
#include "tests/proof/sim/network.h"
#include "tests/proof/sim/profile.h"
#include "tests/proof/sim/world.h"

namespace keel::sim {

class FullCluster {
 public:
  FullCluster(const FullOptions& options, const RunOptions& run, Ledger* ledger);
  ~FullCluster();

  // Throws Violation, or RunStopped.
  void Run();

  World& world() { return world_; }
  const FaultSchedule& schedule() const { return schedule_; }
  uint64_t client_operations() const { return shared_.operations; }

 private:
  Replica& replica(int node) { return *replicas_[static_cast<size_t>(node - 1)]; }
  int nodes() const { return options_.nodes(); }
  // Returns the leader of the first founding, or zero.
  int Leader();
  void Apply(const FaultEvent& event);
  void SetRoom(int node, raft::Room room);
  void RestartAfter(int node, SimTime delay);
  void Maintain(int node);
  void SendSnapshot(int from, int to, SnapshotInFlight snapshot, std::shared_ptr<TransferReport> report);
  void CheckLiveness();
  void CheckLeaseKeepsItsTime();

  // cluster_members.cc
  std::set<uint64_t> ListedPeers(int node);
  bool IsMember(int node) const;
  server::MemberView ViewOf(Replica& leader);
  void ChangeMembers(FaultKind kind, int target);
  // Starts added members, promotes learners, and replaces members that have ended for good.
  void Operate();
  bool HasSoundMajority(int without);
  void DamageDisk(FaultKind kind, int node, SimTime down);
  // Stops the members that no leader can repair, and returns true if the others have to serve again.
  bool MustRecover();
  std::vector<Replica*> Survivors();

  const FullOptions options_;
  Ledger& ledger_;
  World world_;
  Foundings foundings_;
  Oracle& oracle_;  // The first founding's.
  Random random_;
  FaultSchedule schedule_;
  Network network_;
  LinkCuts cuts_;
  bool faults_ = true;
  bool has_damage_ = false;
  std::set<int> deployed_;  // The nodes that may run.
  int next_spare_ = options_.sim.members + 1;
  std::weak_ptr<int> change_in_progress_;
  std::deque<PeerStream> streams_;
  std::vector<std::unique_ptr<Replica>> replicas_;
  Clientele shared_;
  std::vector<std::unique_ptr<Client>> clients_;
  TreeTruth tree_;
  std::deque<TreeClient> tree_clients_;

  Invariant live_;
  Invariant converged_;
  Invariant leases_end_;
  Invariant lease_keeps_time_;
  Invariant watches_catch_up_;
  Mark lost_member_replaced_;
};

// The profile "full" of the runner.
Profile FullProfile();
// The same worlds, in which half of the clients' calls are about Consul's sessions and locks.
Profile ConsulProfile();
// The same worlds, with further clients that speak ZooKeeper's protocol.
Profile ZooKeeperProfile();

}  // namespace keel::sim
