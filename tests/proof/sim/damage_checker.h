#pragma once

// Checks members whose disks have lost or changed data. Such a member must notice the loss, and must not vote until it
// has its committed entries back.
//
// A member cannot notice a rollback of its whole directory, which looks like a crash at that earlier time. Such a
// member is called "forgetful". It exits when it meets a leader that remembers its acknowledgements. Until then it may
// contradict a forgotten vote or acknowledgement. The checker ends the run just before that, and counts such runs.

#include <map>
#include <vector>

#include "raft/core.h"
#include "tests/proof/sim/ledger.h"
#include "tests/proof/sim/member.h"

namespace keel::sim {

class DamageChecker {
 public:
  // The names of the invariants that only runs with disk damage exercise.
  static constexpr const char* kNames[] = {"only-damaged-members-find-damage", "abstainer-gives-no-vote",
                                           "repair-restores-committed-entries"};

  // `committed` holds the committed entries by index, and outlives the checker.
  DamageChecker(Ledger* ledger, const std::vector<raft::EntryId>* committed);

  void OnDamaged(raft::MemberId id) { disks_[id].has_unread_damage = true; }
  void OnRolledBack(raft::MemberId id) { disks_[id].is_rolled_back = true; }

  void OnDamageFound(const Member& member, const std::string& what);
  // Call this before `member` updates its durable state from `found`, because it reads the state from before the
  // restart.
  void OnRecovered(const Member& member, const storage::RaftLog::Recovered& found);
  void OnStarted(const Member& member);
  void OnWrite(const Member& member, const raft::HardState& hard_state);
  // Throws RunStopped if a rolled-back member may contradict a vote or acknowledgement that it has forgotten.
  void OnSend(const Member& member, const raft::Message& message);

  bool WasDamaged(raft::MemberId id) const { return disks_.contains(id); }
  // Returns whether the member's disk was damaged after its last start.
  bool HasUnreadDamage(raft::MemberId id) const { return WasDamaged(id) && disks_.at(id).has_unread_damage; }
  bool IsForgetful(raft::MemberId id) const { return WasDamaged(id) && disks_.at(id).is_rolled_back; }

 private:
  struct Disk {
    bool has_unread_damage = false;
    bool is_rolled_back = false;
    bool abstains = false;
    raft::Term promised;  // The highest term that the member has had on its disk before a start.
    raft::EntryId owed;   // The last committed entry that the member has had on its disk.
  };

  [[noreturn]] void EndRun();

  Ledger& ledger_;
  const std::vector<raft::EntryId>& committed_;
  std::map<raft::MemberId, Disk> disks_;
  Invariant only_damaged_;
  Invariant gives_no_vote_;
  Invariant restores_;
};

}  // namespace keel::sim
