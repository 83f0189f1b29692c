#pragma once

#include <memory>
#include <optional>
#include "base/job.h"
#include "server/member/joining/join_file.h"
#include "server/recipes/holders/lock_directory.h"
#include "server/store/guard/rollback_gate.h"
#include "server/store/store.h"

namespace keel::server {

// Proposes the rollback that this member owes after a restore or a recovery, and the end of its grace
// (server/member/restore/README.md). Thread-safe.
class RollbackKeeper {
 public:
  // `grace` is --lock-grace. The pointers must live until Stop().
  RollbackKeeper(std::optional<absl::Duration> grace, JoinFile* file);
  void Start(const Member* member, Store* store, LockSources layers, uint64_t starts);
  void Stop() { job_.Stop(); }

  RollbackGate* gate() { return &gate_; }
  // Holds clients back for a few seconds, or until the rollback that another member has announced.
  void Expect(uint64_t announcer);
  void ExpectNone(uint64_t announcer);

 private:
  absl::Duration Step();
  bool Settle(const joining::OwedRollback& owed);
  void TimeGrace(const joining::Rollback& last);
  void Propose(const joining::LayoutChange& change);

  const std::optional<absl::Duration> grace_;
  JoinFile& file_;
  const Member* member_ = nullptr;
  Store* store_ = nullptr;
  LockSources layers_;
  uint64_t starts_ = 0;
  uint64_t index_at_start_ = 0;  // This is the last rollback before this start.
  RollbackGate gate_;

  // Only the job uses these.
  bool owes_;
  std::optional<absl::Duration> proposed_grace_ = grace_;
  std::optional<joining::Rollback> first_proposal_;
  std::weak_ptr<bool> proposal_;  // It expires when the last proposal has been answered.
  uint64_t timed_index_ = 0;
  absl::Time held_back_at_ = absl::InfiniteFuture();  // An older member has kept the rollback back since then.
  absl::Time grace_end_;

  absl::Mutex mu_;
  uint64_t announcer_ ABSL_GUARDED_BY(mu_) = 0;  // It is zero if there are several.
  uint64_t expected_after_ ABSL_GUARDED_BY(mu_) = 0;
  absl::Time expected_until_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  Job job_{"rollback", [this] { return Step(); }};
};

}  // namespace keel::server
