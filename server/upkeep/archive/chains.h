#pragma once

// A piece begins at the very moment at which the one before it has ended. So the files of a data directory form chains,
// and two copies of the directory write different chains from the point at which they were copied. There is no I/O.

#include <vector>
#include "server/upkeep/archive/file_facts.h"

namespace keel::server::archive {

using Chains = std::vector<FileList>;

// Returns the chains of one directory's files, each sorted by index and time. The files from before a fork are in each
// chain that goes on from it. A gap ends a chain.
Chains ChainsOf(const FileList& own);

// Returns the moment from which the files lead on. REQUIRES: there is a file.
const Moment& BeginOf(const FileList& chain);

// Returns true if two chains of one directory have the same root.
inline bool Fork(const FileList& a, const FileList& b) { return BeginOf(a) == BeginOf(b); }

}  // namespace keel::server::archive
