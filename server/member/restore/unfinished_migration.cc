#include "server/member/restore/unfinished_migration.h"

#include <set>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/store/apply/migration_state.h"
#include "server/store/apply/parse_command.h"
#include "storage/state/apply_batch.h"

namespace keel::server {

bool CopiesRevisions(const raft::Entry& entry) {
  command::Command command;
  return entry.type == raft::EntryType::kCommand && ParseCommand(entry.payload.view(), &command) &&
         command.migration().has_changes();
}

absl::StatusOr<raft::Entry> CutAfterRevision(raft::Entry entry, int64_t revision) {
  command::Command command;
  if (!ParseCommand(entry.payload.view(), &command)) return absl::DataLossError("a step of the migration is malformed");
  api::MigrationStepRequest::Changes& step = *command.mutable_migration()->mutable_changes();
  if (revision < step.snapshot_compact_revision()) {
    return absl::OutOfRangeError(absl::StrCat("etcd had compacted revision ", revision,
                                              " before the migration; the first that can be restored is ",
                                              step.snapshot_compact_revision()));
  }
  while (!step.changes().empty() && step.changes().rbegin()->kv().mod_revision() > revision)
    step.mutable_changes()->RemoveLast();
  step.set_ends_revision(true);
  step.set_ends_snapshot(true);
  entry.payload = raft::Payload(command.SerializeAsString());
  return entry;
}

absl::StatusOr<bool> EndMigration(storage::StateStore* store) {
  // Only the cut-over copies the leases, so their own TTLs are not known.
  constexpr int64_t kStandInTtlSeconds = 60;
  api::MigrationState state = MigrationOf(*store);
  if (!IsMigrating(state)) return false;
  if (state.phase() != api::MigrationState::FOLLOWING ||
      state.complete_revision() != store->current_revision().value()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "at this point a migration had copied only a part of etcd's revision ", store->current_revision().value(),
        " or of its snapshot; restore a later point, or add --keep-migrating and run `keelctl migrate start` again"));
  }
  std::set<storage::LeaseId> leases;
  const std::string all(1, '\0');
  KEEL_RETURN_IF_ERROR(store->View().ForEach(all, all, [&leases](std::string_view, const storage::KeyFacts& key) {
    if (key.lease.value() != 0) leases.insert(key.lease);
    return true;
  }));
  storage::ApplyBatch batch = store->BeginBatch();
  batch.BeginEntry({.index = store->applied().index + 1, .term = store->applied().term});
  for (const storage::LeaseId lease : leases) KEEL_RETURN_IF_ERROR(batch.LeaseGrant(lease, kStandInTtlSeconds));
  state.set_phase(api::MigrationState::OPEN);
  batch.SetMigration(state.SerializeAsString());
  batch.EndEntry();
  KEEL_RETURN_IF_ERROR(batch.Commit().status());
  return true;
}

}  // namespace keel::server
