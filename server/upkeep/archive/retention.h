#pragma once

// Removes from an archive directory what no restore within the retention period needs.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/upkeep/archive/catalog.h"

namespace keel::server::archive {

// For the files of one member. Its newest intact base that is old enough stays, with everything after it. What lies
// before that base is removed, also the files of former members, which nobody else would remove. Files of the other
// current members, of other histories and of newer versions stay.
struct RetentionRule {
  Origin origin;
  // A base is old enough if it is no newer than both. The second guards against a wall clock that jumps forward.
  absl::Time taken_by;
  absl::Duration running_by = absl::InfiniteDuration();
};

struct Pruned {
  bool has_base = false;  // The archive holds a base of this member.
  uint64_t files = 0;     // Removed.
};

absl::StatusOr<Pruned> PruneMember(const std::string& dir, const RetentionRule& rule);

// The same for every member of every history, by the wall clock alone; returns how many files were removed.
absl::StatusOr<uint64_t> PruneArchive(const std::string& dir, absl::Time taken_by);

}  // namespace keel::server::archive
