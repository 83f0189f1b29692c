#pragma once

#include <vector>
#include "server/upkeep/archive/file_facts.h"

namespace keel::server::archive {

// Copies of the members' directories can serve after their originals or beside them, and write under the same ids. This
// function returns the files of each such side, with those from before the fork. The side that has served last comes
// last. Without copies there is one side. It judges by the headers, and does no I/O.
std::vector<FileList> SplitAtForks(const FileList& files);

}  // namespace keel::server::archive
