#pragma once

// Removes from an archive what no restore within the retention period needs.

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "proto/joining.pb.h"
#include "server/upkeep/archive/catalog.h"

namespace keel::server::archive {

// Selects one member's expired files: those before its newest intact base snapshot that is old enough. Former members'
// files expire too, because nobody else would remove them. Files of other current members, other clusters and newer
// versions are kept.
struct RetentionRule {
  Origin origin;
  // A base snapshot is old enough if it was taken by wall-clock time `taken_by` and by archiving uptime `running_by`.
  // The second limit protects against forward clock jumps.
  absl::Time taken_by;
  absl::Duration running_by = absl::InfiniteDuration();
  absl::Time now = absl::InfiniteFuture();
  absl::Time last_base = absl::InfiniteFuture();  // The member took its last base then. A later one is a copy's.
  // The member has stored a base of that time. With only earlier ones, its latest pieces may have none.
  absl::Time stored_base = absl::InfinitePast();
  // It is asked after the listing, if files have expired. It may block, and must own all that it uses. It may be null.
  std::function<bool()> may_remove = nullptr;
  joining::Past past = {};  // This is the latest that the member knows of its log.
};

struct Pruned {
  std::string last_base;      // The name of this member's last base, if the archive holds it.
  bool has_gap = false;       // One of its files after its newest base is missing.
  bool is_paused = false;     // Expired files are kept because of another branch.
  bool is_contested = false;  // Two sides have written this member's history.
  uint64_t files = 0;         // The number of removed files.
  absl::Time first_base;      // When the member's oldest remaining base was taken, or the epoch if there is none.

  bool has_base() const { return !last_base.empty(); }
};

// Nothing expires while a loss of the member's cluster awaits the operator (loss_notes.h). It notes such a loss itself
// if the member's log lacks an entry of the files before the base that stays.
absl::StatusOr<Pruned> PruneMember(const Location& dir, const RetentionRule& rule);

// Leaves a note of each branch that has lost writes without the operator's consent, and adds it to the catalog. No
// member may have looked at these files yet, and none does with --archive-command.
absl::Status NoteLostBranches(const Location& dir, absl::Time now, Catalog* catalog);

// Removes, for every member, the files that precede its newest base snapshot taken by `taken_by`. Returns their number.
// It first notes the lost branches, and refuses while any loss awaits the operator.
absl::StatusOr<uint64_t> PruneArchive(const Location& dir, absl::Time taken_by, absl::Time now);

}  // namespace keel::server::archive
