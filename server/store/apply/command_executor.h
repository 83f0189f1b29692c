#pragma once

// Executes one command inside an entry of an apply batch. What it does to the state depends on nothing but state,
// command and position, so every member comes to the same. (Two answers are this member's own: a write that finds this
// member over its quota, and one whose answer would be too large, is carried out like everywhere, then reported as
// refused.)

#include <cstdint>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "proto/command.pb.h"
#include "server/cluster/apply_result.h"
#include "server/store/apply/alarm_board.h"
#include "server/store/apply/apply_observer.h"
#include "server/store/apply/families.h"
#include "server/store/apply/txn_evaluator.h"
#include "storage/state/apply_batch.h"
#include "storage/state/state_store.h"

namespace keel::server {

// What the outside is told after the commit.
struct ApplyEffects {
  using LeaseChange = std::variant<storage::LeaseRecord, storage::LeaseId>;  // Granted, or revoked.

  std::vector<LeaseChange> leases;  // In order.
  bool over_quota = false;          // A write found this member over its quota.
  bool members = false;             // Who the members are, or what they say of themselves, has changed.
  bool rights = false;              // Somebody may have lost a right.
  bool flush = false;               // The entries so far must not be replayed: an older version may start next.
  bool history_imported = false;    // A migration has ended. Its changes were not published to watchers.
  OperationCounts operations;
};

// Owned by the apply thread.
class CommandExecutor {
 public:
  struct Options {
    int64_t quota_bytes = 0;  // As configured.
    // Of the pairs in the answer to a write, and about that of all in one batch: they are made on the apply thread,
    // before the first is sent.
    size_t answer_bytes_max = 128u << 20;
    const Families* families = &Families::None();
    const storage::HiddenPrefixes* hidden = &storage::HiddenPrefixes::None();  // Answers leave these out.
  };

  // The store outlives it.
  CommandExecutor(const Options& options, const storage::StateStore* store);

  // The state has been replaced.
  void Reload();
  // A new batch begins.
  void BeginBatch() {
    measured_in_batch_ = false;
    answered_bytes_ = 0;
  }
  // What the batch's answers hold by now is enough for one.
  bool HasAnsweredMuch() const { return answered_bytes_ >= options_.answer_bytes_max; }

  enum class Response { kWanted, kUnread };

  // Inside BeginEntry/EndEntry of `batch`. `result->status` is the answer; an error returned means that this member
  // cannot go on.
  absl::Status Execute(const command::Command& command, storage::AppliedPosition position, Response response,
                       storage::ApplyBatch* batch, ApplyResult* result, ApplyEffects* effects);

  const AlarmBoard& alarms() const { return alarms_; }

  // A member may apply or replay the entry at hand with a version as old as this, whatever its proposer saw.
  static uint32_t OldestVersion(const storage::ApplyBatch& batch);

 private:
  struct Step;

  // Each is the execution of one kind of command; an error is its answer or, by its code, fatal.
  absl::Status Dispatch(const command::Command& command, Step* step);
  // apply_kv.cc
  absl::Status Put(const etcdserverpb::PutRequest& request, Step* step);
  absl::Status DeleteRange(const etcdserverpb::DeleteRangeRequest& request, Step* step);
  absl::Status Txn(const etcdserverpb::TxnRequest& request, Step* step);
  absl::Status Compact(const command::Command& command, Step* step);
  // apply_lease.cc
  absl::Status LeaseGrant(const etcdserverpb::LeaseGrantRequest& request, Step* step);
  absl::Status LeaseRevoke(const etcdserverpb::LeaseRevokeRequest& request, Step* step);
  absl::Status LeaseExpire(const command::LeaseExpire& expire, Step* step);
  absl::Status LeaseCheckpoint(const command::LeaseCheckpoint& checkpoint, Step* step);
  absl::Status LeaseBar(const command::LeaseBar& bar, Step* step);
  // apply_alarm.cc
  absl::Status Alarm(const command::Command& command, Step* step);
  absl::Status MemberAttributes(const command::MemberAttributes& attributes, Step* step);
  // apply_namespace.cc
  absl::Status NamespaceChange(const command::NamespaceChange& change, Step* step);
  // apply_family.cc
  absl::Status ExecuteFamily(const command::Command& command, Step* step);
  // apply_migration.cc
  absl::Status Migrate(const api::MigrationStepRequest& request, Step* step);
  // Returns the answer to a command that a migration under way forbids, and otherwise OK.
  absl::Status MigrationGate(const command::Command& command) const;
  // apply_version.cc
  static absl::Status VersionChange(const command::VersionChange& change, Step* step);
  static void SetDowngradeTarget(uint32_t target, Step* step);
  // Cancels a downgrade to a version before `version`.
  static void CancelDowngradeBelow(uint32_t version, Step* step);
  // Counts `cost` bytes as written; true when that takes this member over its quota.
  bool TakesOverQuota(int64_t cost);

  const Options options_;
  const storage::StateStore* const store_;
  AlarmBoard alarms_;
  api::MigrationState migration_;  // A copy of the stored state, as of the entry being applied.

  // In-use bytes when last measured, and the cost of what was written since: never less than the real use, so that the
  // store is asked again only when this says that the quota is reached, and then once a batch.
  int64_t measured_bytes_ = 0;
  int64_t written_bytes_ = 0;
  bool measured_in_batch_ = false;

  AnswerRoom room_;  // Of the command at hand.
  size_t answered_bytes_ = 0;
};

// One command on its way.
struct CommandExecutor::Step {
  storage::AppliedPosition position;
  bool wants_response;
  storage::ApplyBatch* batch;
  ApplyResult* result;
  ApplyEffects* effects;
};

}  // namespace keel::server
