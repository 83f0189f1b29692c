#include "server/store/apply/command_executor.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/versions/cluster_version.h"
#include "server/store/apply/migration_state.h"
#include "server/store/apply/request_check.h"
#include "server/store/apply/rollback.h"
#include "server/store/rights/auth_change.h"
#include "server/store/rights/authorize.h"
#include "storage/state/namespace_errors.h"

namespace keel::server {
namespace {

// Codes by which a request is answered. All others come from a broken store.
bool IsAnswer(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kOutOfRange:
      return true;
    default:
      return false;
  }
}

}  // namespace

CommandExecutor::CommandExecutor(const Options& options, const storage::StateStore* store)
    : options_(options), store_(store) {
  Reload();
}

void CommandExecutor::Reload() {
  alarms_.Reset(store_->alarms());
  migration_ = MigrationOf(*store_);
  measured_bytes_ = store_->sizes().in_use_bytes;
  written_bytes_ = 0;
}

absl::Status CommandExecutor::Execute(const command::Command& command, storage::AppliedPosition position,
                                      Response response, storage::ApplyBatch* batch, ApplyResult* result,
                                      ApplyEffects* effects) {
  if (command.body_case() == command::Command::BODY_NOT_SET) {
    // Skipping what a later version understands would let this member diverge in silence.
    return absl::FailedPreconditionError(absl::StrCat("entry ", position.index,
                                                      " carries a command that this version does not know; run the "
                                                      "version the rest of the cluster runs"));
  }
  Step step{.position = position,
            .wants_response = response == Response::kWanted,
            .batch = batch,
            .result = result,
            .effects = effects};
  room_ = {.bytes = options_.answer_bytes_max, .hidden = options_.hidden};
  result->status = Authorize(*batch, command);
  if (result->status.ok()) result->status = MigrationGate(command);
  absl::Status status = result->status.ok() ? Dispatch(command, &step) : absl::OkStatus();
  if (!room_.exceeded) answered_bytes_ += options_.answer_bytes_max - room_.bytes;
  result->revision = batch->revision().value();
  if (status.ok()) return status;
  // The gates' own answers come through result->status, so that a code of theirs is not taken for a broken store.
  if (!IsAnswer(status.code()) && !storage::IsOverLimit(status)) return status;
  result->status = std::move(status);
  result->response = std::monostate();
  return absl::OkStatus();
}

absl::Status CommandExecutor::Dispatch(const command::Command& command, Step* step) {
  using command::Command;
  switch (command.body_case()) {
    case Command::kPut:
      return Put(command.put(), step);
    case Command::kDeleteRange:
      return DeleteRange(command.delete_range(), step);
    case Command::kTxn:
      return Txn(command.txn(), step);
    case Command::kCompaction:
      return Compact(command, step);
    case Command::kLeaseGrant:
      return LeaseGrant(command.lease_grant(), step);
    case Command::kLeaseRevoke:
      return LeaseRevoke(command.lease_revoke(), step);
    case Command::kLeaseExpire:
      return LeaseExpire(command.lease_expire(), step);
    case Command::kLeaseCheckpoint:
      if (command.has_version_change()) return VersionChange(command.version_change(), step);
      // An older version ignores a rollback, so this one does too.
      if (IsRollback(command) && OldestVersion(*step->batch) >= kRollbacks.since)
        return ApplyRollback(command, step->position.index, step->batch, step->effects);
      if (!command.layout_change().empty()) return ApplyLayoutChange(command, step->position.index, step->batch);
      if (command.has_lease_bar()) return LeaseBar(command.lease_bar(), step);
      return LeaseCheckpoint(command.lease_checkpoint(), step);
    case Command::kAlarm:
      return Alarm(command, step);
    case Command::kMemberAttributes:
      return MemberAttributes(command.member_attributes(), step);
    case Command::kAuth:  // Under any alarm too: root has to log in to disarm it.
      // Refused during a downgrade, unless proposed just before it. Version 0.1 could not replay this entry.
      CancelDowngradeBelow((command.auth().has_static_token() ? kStaticTokens : kUsersAndRoles).since, step);
      step->effects->rights |= MayRevoke(command.auth());
      return step->batch->EditAuth([&](storage::AuthBook* book) { return ApplyAuthChange(command.auth(), book); });
    case Command::kNamespaceChange:
      return NamespaceChange(command.namespace_change(), step);
    case Command::kMigration:
      return Migrate(command.migration(), step);
    case Command::kFamily:
      return ExecuteFamily(command, step);
    case Command::BODY_NOT_SET:
      break;
  }
  return absl::InternalError("command body without an executor");
}

bool CommandExecutor::TakesOverQuota(int64_t cost) {
  if (cost <= 0) return false;
  bool over = QuotaExceeded(measured_bytes_ + written_bytes_, cost, options_.quota_bytes);
  if (over && !measured_in_batch_) {
    measured_in_batch_ = true;
    measured_bytes_ = store_->sizes().in_use_bytes;
    written_bytes_ = 0;
    over = QuotaExceeded(measured_bytes_, cost, options_.quota_bytes);
  }
  written_bytes_ += cost;
  return over;
}

}  // namespace keel::server
