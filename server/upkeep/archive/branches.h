#pragma once

#include <set>
#include "absl/time/clock.h"
#include "proto/joining.pb.h"
#include "server/upkeep/archive/file_facts.h"

namespace keel::server::archive {

// A cluster can go back behind what it has archived: in a recovery, or when its members start on older copies. Its
// history then has two branches with the same indexes. This function leaves the branch that has served last in the
// history, and inserts the other one before it as an abandoned history. Both have the files from before the fork, so
// retention must not prune them one by one. It judges by the headers, and does no I/O. If their times leave a doubt
// which branch has served last, the history is marked as contested.
// A branch that ends after the time `now` has had a wrong clock, so it contests the others instead of outranking them.
void SeparateBranches(Catalog* catalog, absl::Time now = absl::Now());

// Returns an id for the branch that has this file. It keeps its meaning when another branch becomes the kept one.
uint64_t BranchIdOf(const ArchiveFile& file);
std::set<uint64_t> IdsOf(const FileList& files);

// Returns the id of this very branch of a separated history. The history's own id follows the one that serves last.
// REQUIRES: it has a usable file.
uint64_t IdOfKeptBranch(const History& history);

// Returns what the process that has written last has said about its log, or an empty past.
joining::Past LastPastOf(const History& history);

// A fork lies somewhere within the piece in which a member has gone on. Other members' files that end within that piece
// may be of either branch, and their headers cannot show which. This takes them out, since that piece has their range.
void DropFilesAtForks(History* history);

}  // namespace keel::server::archive
