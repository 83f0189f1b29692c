#pragma once

// Two chains of one directory are rivals if its copies have written them on different sides. There is no I/O.

#include <map>
#include "server/upkeep/archive/chains.h"

namespace keel::server::archive {

using Directories = std::map<uint64_t, Chains>;  // The key is the directory's id.

// Returns true if the files of two chains cannot lie on one log.
bool Contradict(const FileList& a, const FileList& b);

// Judges two chains of one directory by themselves. Another member's files may show that one has only caught up.
bool MayBeRivals(const FileList& a, const FileList& b);

// Returns the chains of one directory that show the sides best: the most rivals, and of those the ones whose shortest
// is the longest. Returns none if no directory has rivals.
Chains FindRivals(const Directories& directories);

}  // namespace keel::server::archive
