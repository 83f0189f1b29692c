#pragma once

// A side that begins with a recovery or an accepted loss skips revisions. These functions use that to tell its files
// from those of the side that it has left. They do no I/O.

#include "server/upkeep/archive/file_facts.h"

namespace keel::server::archive {

// Adds the files of a side that has skipped beyond the `newest` of `files`, if the other side has served on since.
void AddGivenUpSide(FileList files, const ArchiveFile* newest, FileSet* abandoned);

// Adds the files that the last skip to a revision below `below` has left behind. Returns the first revision after that
// skip, or zero if there is none.
int64_t AddSideLeftBehind(FileList files, int64_t below, FileSet* abandoned);

}  // namespace keel::server::archive
