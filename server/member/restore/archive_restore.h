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

// Everything before the last change that deleted this key: by itself, in a range or transaction, or with its lease.
struct ToBeforeDelete {
  std::string key;
};

struct ArchiveRestoreOptions {
  std::string archive_dir;
  archive::Selection selection;
  std::variant<archive::ToEnd, archive::ToTime, archive::ToRevision, ToBeforeDelete> target;
  RestoreOptions member;  // Without a file.
  // Of the current replay; the search for a delete takes one or more before the last. May be null.
  std::function<void(uint64_t entries_done, uint64_t entries)> progress;
};

struct RestoredFromArchive {
  Restored member;
  archive::Moment reached;  // In the old cluster; the time is that of its last restored entry.
  std::string warning;      // See archive::Plan.
};

// As RestoreSnapshot(), with the errors of archive::Planner and kNotFound when the key was not deleted. After an error
// the data directory is as it was.
absl::StatusOr<RestoredFromArchive> RestoreFromArchive(const ArchiveRestoreOptions& options);

}  // namespace keel::server
