#pragma once

// Selects the archive files that restore the point that a user asks for.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/upkeep/archive/catalog.h"

namespace keel::server::archive {

struct ToEnd {
  bool may_stop_at_gap = false;  // Something else has what follows.
};
// Restores everything that was applied at or before this time.
struct ToTime {
  absl::Time time;
};
// Restores up to `revision`, including any later entries that leave the revision unchanged.
struct ToRevision {
  int64_t revision = 0;
};
// Replays the entries between two consecutive base snapshots. `index` is the log index of the later one.
struct ToEarlierStretch {
  uint64_t index = 0;
};
// Goes on from a state that has reached the entry `index`, for as far as the pieces do. The plan has no base.
struct OnwardFrom {
  uint64_t index = 0;
};
using Target = std::variant<ToEnd, ToTime, ToRevision, ToEarlierStretch, OnwardFrom>;

struct Plan {
  FileHeader base;
  std::vector<FileHeader> pieces;  // Each begins at or before the end of its predecessor.
  uint64_t last_index = 0;
  std::optional<int64_t> last_revision;  // If set, the replay stops before an entry that would exceed this revision.
  std::string warning;                   // Set if the target's time could not be determined exactly.
};

// Restricts the files that a plan may use.
struct Selection {
  std::string history;        // A history or cluster id in hexadecimal. May be empty if the archive has one history.
  std::string member;         // If empty, the files of all members are used.
  bool takes_newest = false;  // If several histories fit, the newest is used.
  // Tries the newest file of each member first. A member whose file no identity fits is left out, with a warning.
  bool tries_members = false;
  absl::Time archived_by = absl::InfiniteFuture();  // The files that end later are left out.
  // Refuses a history that has lost writes without the operator's consent, unless a branch or a time is named.
  bool needs_consent = false;
};

// Plans restores from one history. Verifies the checksum of every file in a plan. Where possible, replaces a damaged
// file with other members' files or an older base, and likewise the files of a member that no identity fits. Owned by
// one thread.
class Planner {
 public:
  // Returns kFailedPrecondition if the archive is empty or has files of a newer version, or if `selection` does not
  // match exactly one history.
  static absl::StatusOr<Planner> Open(const Location& dir, const Selection& selection);

  // Returns kOutOfRange if the target is outside the archived range, and kDataLoss if it is in a gap or after a damaged
  // file. Returns kFailedPrecondition if a backward clock jump makes the time ambiguous. Each error says what can be
  // restored instead. Returns kPermissionDenied if a needed file is encrypted and no identity fits.
  absl::StatusOr<Plan> PlanFor(const Target& target);

  // Says which later entries the archive has, also of other members than the selected one. Returns an empty string if a
  // restore up to `end` leaves nothing out.
  std::string LeftOutAfter(const Position& end) const;

  const std::string& dir() const { return dir_.name(); }
  // Returns the highest revision in the whole archive, including the histories that were not selected.
  int64_t highest_revision() const { return highest_revision_; }

 private:
  Planner(Location dir, History history) : dir_(std::move(dir)), history_(std::move(history)) {}

  absl::Status TryMembers();
  absl::StatusOr<Plan> FindPlan(const Target& target);
  // Verifies the checksums of the files that `wanted` selects. Returns true if all are usable.
  absl::StatusOr<bool> CheckContents(absl::FunctionRef<bool(const ArchiveFile&)> wanted);
  void PassOverMemberOf(const ArchiveFile& file, const absl::Status& refusal);

  Location dir_;
  History history_;
  int64_t highest_revision_ = 0;
  // These files have the highest index, and the highest term. The selection may leave their members out.
  std::vector<ArchiveFile> furthest_;
  std::map<uint64_t, std::string> passed_over_;  // The names of the members that no identity fits, by directory id.
  absl::Status refusal_;                         // The first error of that kind.
};

}  // namespace keel::server::archive
