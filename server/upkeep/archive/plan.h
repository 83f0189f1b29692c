#pragma once

// From what a person asks for to the files that restore it.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/upkeep/archive/catalog.h"

namespace keel::server::archive {

struct ToEnd {};
// Everything that was applied at or before this time.
struct ToTime {
  absl::Time time;
};
// Everything before the entry that made the next revision.
struct ToRevision {
  int64_t revision = 0;
};
// The stretch that ends at the base with this index, from the newest base before it.
struct ToEarlierStretch {
  uint64_t index = 0;
};
using Target = std::variant<ToEnd, ToTime, ToRevision, ToEarlierStretch>;

struct Plan {
  FileHeader base;
  std::vector<FileHeader> pieces;  // Each begins at or before the end of its predecessor.
  uint64_t last_index = 0;
  std::optional<int64_t> last_revision;  // The replay ends earlier, before an entry that would pass this revision.
  std::string warning;                   // Not empty: the time of the target is not exact.
};

// Which files to use.
struct Selection {
  std::string history;  // The id of a history or of a cluster, in hexadecimal; empty: the archive has only one.
  std::string member;   // Empty: the files of all members.
};

// Plans restores from one history. Every file of a plan has had its checksum compared; a damaged one is replaced by
// those of other members, or by an older base, where that is possible. Owned by one thread.
class Planner {
 public:
  // kFailedPrecondition: the archive is empty, has files of a newer version, or `selection` fits no history or several.
  static absl::StatusOr<Planner> Open(const std::string& dir, const Selection& selection);

  // kOutOfRange: the target is before or after what the archive holds. kDataLoss: it is in a gap, or beyond a damaged
  // file. kFailedPrecondition: the time occurred twice. Each message says what can be restored instead.
  absl::StatusOr<Plan> PlanFor(const Target& target);

  const std::string& dir() const { return dir_; }

 private:
  Planner(std::string dir, History history) : dir_(std::move(dir)), history_(std::move(history)) {}

  std::string dir_;
  History history_;
};

}  // namespace keel::server::archive
