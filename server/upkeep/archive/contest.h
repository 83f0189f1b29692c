#pragma once

#include "server/upkeep/archive/file_facts.h"

namespace keel::server::archive {

inline constexpr absl::Duration kContestedFor = absl::Hours(24);

// Returns by how much the clocks behind `ours` are proven to be ahead of those behind `theirs`. A member that is up to
// date cannot lack an entry that another one has applied. The result is negative if nothing proves a lead.
absl::Duration FindClockLead(FileList ours, FileList theirs);

// Returns true if only the writers of the abandoned `branch` were set back, and have caught up with a cluster that has
// kept its log.
bool HasCaughtUpWith(const History& history, const History& branch);

// Returns true if `history` may have begun to serve before its abandoned `branch` has ended. Either both have served at
// once, or the clocks disagree. A side that has gone on alone for a day is beyond doubt. It does no I/O.
bool IsContested(const History& history, const History& branch);

// Returns the highest revision of a recovery or of another cluster with data that has begun after the side of this
// directory last served, or zero. That side has been up at `served`, and has reached `revision`. A history that ends
// after `now` has had a wrong clock, and shows nothing. Neither does another cluster with the directory `given_up_id`,
// in whose place the operator has chosen this one. That id may be zero.
int64_t FindSuccessorOf(const Catalog& catalog, uint64_t directory_id, uint64_t given_up_id, int64_t revision,
                        absl::Time served, absl::Time now);

}  // namespace keel::server::archive
