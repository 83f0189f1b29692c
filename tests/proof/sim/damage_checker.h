#pragma once

// The rules about members whose disks have lost or changed data: a loss is noticed, a member that has noticed one gives
// no vote, and it votes again only when it has its committed entries back.
//
// One loss cannot be noticed. A directory that is rolled back as a whole equals that of a member that crashed at that
// earlier time, which must be allowed to vote. Such a member is "forgetful". It talks to all others, and a leader that
// remembers its acknowledgements ends it. If it breaks a promise first, the run ends there and is counted.

#include <map>
#include <vector>

#include "raft/core.h"
#include "tests/proof/sim/ledger.h"
#include "tests/proof/sim/member.h"

namespace keel::sim {

class DamageChecker {
 public:
  // The rules and states that no world without damage reaches.
  static constexpr const char* kNames[] = {"only-damaged-members-find-damage", "abstainer-gives-no-vote",
                                           "repair-restores-committed-entries"};

  // `committed` holds the committed entries by index, and outlives the checker.
  DamageChecker(Ledger* ledger, const std::vector<raft::EntryId>* committed);

  void OnDamaged(raft::MemberId id) { disks_[id].has_unread_damage = true; }
  void OnRolledBack(raft::MemberId id) { disks_[id].is_rolled_back = true; }

  void OnDamageFound(const Member& member, const std::string& what);
  // The member's mirrors still hold what was durable before its start.
  void OnRecovered(const Member& member, const storage::RaftLog::Recovered& found);
  void OnStarted(const Member& member);
  void OnWrite(const Member& member, const raft::HardState& hard_state);
  // Throws RunStopped when a forgetful member is about to break a promise.
  void OnSend(const Member& member, const raft::Message& message);

  bool WasDamaged(raft::MemberId id) const { return disks_.contains(id); }
  // The member has not started since its disk was damaged.
  bool HasUnreadDamage(raft::MemberId id) const { return WasDamaged(id) && disks_.at(id).has_unread_damage; }
  bool IsForgetful(raft::MemberId id) const { return WasDamaged(id) && disks_.at(id).is_rolled_back; }

 private:
  struct Disk {
    bool has_unread_damage = false;
    bool is_rolled_back = false;
    bool abstains = false;
    raft::Term promised;  // The highest term that the member has had on its disk before a start.
    raft::EntryId owed;   // The last committed entry that it has had there.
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
