#pragma once

// A side that begins with a recovery or an accepted loss skips revisions. These functions use that to tell its files
// from those of the side that it has left. They do no I/O.

#include "server/upkeep/archive/file_facts.h"

namespace keel::server::archive {

// Adds the files of the sides that have skipped beyond the `newest` of `files`. If it `needs_rival`, a side counts only
// if another one has served on since its skip.
void AddGivenUpSides(FileList files, const ArchiveFile* newest, bool needs_rival, FileSet* abandoned);

// Adds the files that lead from a fork to a skip, if the skip and all that follows it are `doomed`.
void AddBeginningsOfSides(const FileList& files, const FileSet& doomed, FileSet* abandoned);

// Adds the files that the last skip to a revision below `below` has left behind. Returns the first revision after that
// skip, or zero if there is none.
int64_t AddSideLeftBehind(FileList files, int64_t below, FileSet* abandoned);

}  // namespace keel::server::archive
