#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/location.h"

namespace keel::server::archive {

// Copies of a data directory can use a sequence number several times.
using NamesBySequence = std::map<uint64_t, std::vector<FileName>>;

// Returns the names with the cluster and the directory of `own`, or none if `place` cannot be listed. A bucket leaves
// out those up to `after`.
NamesBySequence ListFilesOf(const Location& place, const FileName& own, const std::string& after = "");

}  // namespace keel::server::archive
