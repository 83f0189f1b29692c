#pragma once

// Makes the data directory of a member of a NEW cluster out of an archive (server/upkeep/archive), offline. Every
// member of the new cluster restores the same archive with the same flags but its own name.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>

#include "absl/status/statusor.h"
#include "server/member/restore/restore.h"
#include "server/upkeep/archive/plan.h"

namespace keel::server {

// Restores everything before the last deletion of this key, whether by a delete, a transaction or the end of its lease.
struct ToBeforeDelete {
  std::string key;
  // If set, any key that begins with `key` counts. A key that ends in a slash, and was never deleted itself, is taken
  // as a prefix too.
  bool is_prefix = false;
  bool may_be_name =
      true;  // If no such key was deleted, `key` may name an object of a layer, such as a node by its path.
};

struct ArchiveRestoreOptions {
  std::string archive_dir;  // A directory, or s3://BUCKET/PREFIX.
  archive::Selection selection;
  std::variant<archive::ToEnd, archive::ToTime, archive::ToRevision, ToBeforeDelete> target;
  RestoreOptions member;  // Configures the restored member, and names the identities. Its `file` is ignored.
  // This callback reports the progress of the current replay, and may be null. The search for a delete runs one or more
  // replays before the final one.
  std::function<void(uint64_t entries_done, uint64_t entries)> progress;
  // This callback learns of the chosen files before the replay, and may be null. Its error ends the restore.
  std::function<absl::Status(const archive::Plan&)> on_planned;
};

struct RestoredFromArchive {
  Restored member;
  archive::Moment reached;   // The position in the old cluster, and the time of the last restored entry.
  std::string warning;       // Set if the target is in doubt, or if identities were given but plain files were used.
  int64_t deleted_keys = 0;  // With a prefix as the target, the next revision deleted this many keys below it.
};

// Works like RestoreSnapshot(), but can also return the errors of archive::Planner, or kNotFound if the key of a
// ToBeforeDelete target was never deleted. An error leaves the data directory unchanged.
absl::StatusOr<RestoredFromArchive> RestoreFromArchive(const ArchiveRestoreOptions& options);

}  // namespace keel::server
