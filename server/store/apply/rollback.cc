#include "server/store/apply/rollback.h"

#include <algorithm>
#include "proto/joining.pb.h"
#include "server/cluster/joining/layout.h"

namespace keel::server {
namespace {

joining::LayoutChange LayoutChangeOf(const command::Command& command) {
  joining::LayoutChange change;
  if (!change.ParseFromString(command.layout_change())) change.Clear();
  return change;
}

}  // namespace

bool IsRollback(const command::Command& command) { return LayoutChangeOf(command).has_rollback(); }

absl::Status ApplyRollback(const command::Command& command, uint64_t index, storage::ApplyBatch* batch,
                           ApplyEffects* effects) {
  joining::Rollback rollback = LayoutChangeOf(command).rollback();
  const storage::Revision kept = batch->revision();
  const storage::Revision revision = std::max(storage::Revision(rollback.revision()), kept);
  bool is_first = false;
  batch->EditLayout([&](std::string* bytes) {
    joining::Layout layout;
    if (!layout.ParseFromString(*bytes)) layout.Clear();
    is_first = layout.rollback().index() <= rollback.index();
    if (!is_first) return;
    rollback.set_index(index);
    rollback.set_revision(revision.value());
    rollback.set_kept_revision(kept.value());
    AddRollback(rollback, &layout);
    *bytes = layout.SerializeAsString();
  });
  if (!is_first) return absl::OkStatus();
  effects->flush = true;
  if (revision == kept) return absl::OkStatus();
  // The compaction tells watchers that what they have seen may be gone.
  batch->SkipTo(revision);
  effects->history_imported = true;
  return batch->Compact(revision);
}

}  // namespace keel::server
