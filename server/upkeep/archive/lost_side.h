#pragma once

// An archive can have several lost branches, and wrong clocks can give them the same times. So a note names a process
// that has written at the end of its branch, and what that process knew selects the branch's files. There is no I/O.

#include <optional>
#include "server/upkeep/archive/file_facts.h"

namespace keel::server::archive {

// Returns the note for the branch among the `lost` files that has ended last. REQUIRES: there is a file.
LossNote LastLossOf(const FileList& lost);

struct LostSide {
  const ArchiveFile* end = nullptr;
  FileSet files;  // They lead up to `end`, and may go on under its leader.
};
// Returns nullopt if the catalog has neither the note's process nor its branch.
std::optional<LostSide> FindSideOfLoss(const Catalog& catalog, const LossNote& note);

// Returns true if the log of the separated `history` has the note's writes, because their members have come back.
bool HasRegained(const History& history, const Catalog& catalog, const LossNote& note);

}  // namespace keel::server::archive
