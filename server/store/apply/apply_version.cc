// Applies the commands that record members' versions and downgrades.

#include <optional>

#include "base/log.h"
#include "base/status_macros.h"
#include "server/cluster/versions/cluster_version.h"
#include "server/store/apply/command_executor.h"
#include "server/store/apply/namespace_commands.h"
#include "server/store/rights/auth_errors.h"
#include "server/store/rights/static_tokens.h"
#include "storage/state/auth_book.h"

namespace keel::server {

absl::Status CommandExecutor::VersionChange(const command::VersionChange& change, Step* step) {
  if (change.has_observed()) {
    const command::VersionChange::Observed& observed = change.observed();
    std::optional<storage::MemberRecord> member = step->batch->Member(observed.member_id());
    if (!member.has_value() || member->directory.starts != observed.starts()) return absl::OkStatus();
    member->version.running = observed.version();
    step->batch->SetMemberVersion(member->id, member->version);
    return absl::OkStatus();
  }
  // Older versions lack this check, but no member runs one while static tokens exist.
  KEEL_RETURN_IF_ERROR(CheckTokensAllowDowngrade(step->batch->auth().settings(), change.downgrade_target()));
  if (change.downgrade_target() == kFirstVersion) {
    // Checks again for observers, since one may have been added after the proposal. Version 0.1 lacks this check, but
    // no member runs 0.1 while an observer exists, so apply stays deterministic.
    for (const storage::MemberRecord& member : step->batch->Members()) {
      if (member.observer) return absl::FailedPreconditionError("the cluster has observers; remove or promote them");
    }
    // Refuses the downgrade while users, roles or namespaces exist. Version 0.1 lacks this check, but no member runs
    // 0.1 while they exist, so apply stays deterministic.
    KEEL_RETURN_IF_ERROR(CheckNamespacesAllowDowngrade(step->batch->namespaces(), step->batch->compact_revisions()));
    if (step->batch->auth().in_use()) {
      if (!step->batch->auth().empty()) return UsersPreventDowngradeError();
      KEEL_RETURN_IF_ERROR(step->batch->EditAuth([](storage::AuthBook* book) {
        book->Retire();
        return absl::OkStatus();
      }));
    }
    step->batch->UseReleasedFormat();
  }
  step->effects->flush |= change.downgrade_target() != 0;
  SetDowngradeTarget(change.downgrade_target(), step);
  return absl::OkStatus();
}

// Leaves unknown versions out, because members that have run 0.1 differ in which they know. The proposer counts those.
uint32_t CommandExecutor::OldestVersion(const storage::ApplyBatch& batch) {
  uint32_t oldest = UINT32_MAX;
  for (const storage::MemberRecord& member : batch.Members()) {
    // Versions before 0.4 assume no version for a replacement that has not started.
    const uint32_t running = member.name.empty() ? 0 : member.version.running;
    for (const uint32_t version : {running, member.version.downgrade_target}) {
      if (version != 0) oldest = std::min(oldest, version);
    }
  }
  return oldest;
}

void CommandExecutor::CancelDowngradeBelow(uint32_t version, Step* step) {
  if (storage::DowngradeTarget(step->batch->Members()) < version) SetDowngradeTarget(0, step);
}

void CommandExecutor::SetDowngradeTarget(uint32_t target, Step* step) {
  bool changed = false;
  for (const storage::MemberRecord& member : step->batch->Members()) {
    if (member.version.downgrade_target == target) continue;
    step->batch->SetMemberVersion(member.id, {.running = member.version.running, .downgrade_target = target});
    changed = true;
  }
  if (changed) KEEL_LOG_WARN(target == 0 ? "the downgrade has been cancelled" : "a downgrade has been enabled");
}

}  // namespace keel::server
