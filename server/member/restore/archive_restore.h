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
};

struct ArchiveRestoreOptions {
  std::string archive_dir;
  archive::Selection selection;
  std::variant<archive::ToEnd, archive::ToTime, archive::ToRevision, ToBeforeDelete> target;
  RestoreOptions member;  // Configures the restored member. The backup file option is ignored.
  // This callback reports the progress of the current replay, and may be null. The search for a delete runs one or more
  // replays before the final one.
  std::function<void(uint64_t entries_done, uint64_t entries)> progress;
};

struct RestoredFromArchive {
  Restored member;
  archive::Moment reached;  // The position in the old cluster, and the time of the last restored entry.
  std::string warning;      // Set if the target time could not be located exactly.
};

// Works like RestoreSnapshot(), but can also return the errors of archive::Planner, or kNotFound if the key of a
// ToBeforeDelete target was never deleted. An error leaves the data directory unchanged.
absl::StatusOr<RestoredFromArchive> RestoreFromArchive(const ArchiveRestoreOptions& options);

}  // namespace keel::server
