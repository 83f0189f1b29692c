#pragma once

// A read with a quorum sees every write that was committed before it began. So an archived write from before such a
// read, which is beyond its result or not on the log that leads to it, is one that the cluster has lost.

#include <optional>
#include <vector>
#include "proto/joining.pb.h"
#include "server/upkeep/archive/catalog.h"

namespace keel::server::archive {

// A time in which one member has not served. The times are by that member's clock.
struct Pause {
  absl::Time from;
  absl::Time until;         // A read began at this time.
  Position resumed;         // The member had this position after the read. The hash is not set.
  uint64_t held_index = 0;  // The member had this entry before the pause.
  // The member has not archived before. Former members' files then count, and `from` is the cluster's beginning.
  bool ends_by_joining = false;
  // If it is not zero, the member has begun with this FileHeader::founding_flag. That is the consent to pass over other
  // clusters, unless they have had the flag too.
  uint32_t founding_flag = 0;
  // Another cluster counts only beyond this revision, which is that of an archive in --restore-from. A joiner has 1 if
  // its archive seemed to be empty, and otherwise 0, with which no other cluster counts.
  int64_t loaded_revision = 0;
};

// Lists the archive, and reads only the headers that FindLostWrites() needs for these pauses.
absl::StatusOr<Catalog> ScanForPauses(const Location& dir, const std::vector<Pause>& pauses);

// Returns true if the cluster's log lacks the last entry of this file, which was committed by that time.
using LogTest = absl::FunctionRef<bool(const FileHeader& file, absl::Time committed_by)>;

// Returns the last loss among the files which show that a copy, a recovery or another cluster
// has served in the pause, or this very directory before it was set back. Returns nullopt if the cluster of `own` lacks
// nothing, or only what the operator has accepted, or has the `ancestry` of all their clients' writes. It does no I/O.
std::optional<LossNote> FindLostWrites(const Catalog& catalog, const Origin& own, const joining::Ancestry& ancestry,
                                       const Pause& pause, LogTest lacks);

}  // namespace keel::server::archive
