#pragma once

#include "server/upkeep/archive/catalog.h"

namespace keel::server::archive {

// Returns true if `history` may have begun to serve before its abandoned `branch` has ended. Either both have served at
// once, or the clocks disagree. A side that has gone on alone for a day is beyond doubt. It does no I/O.
bool IsContested(const History& history, const History& branch);

}  // namespace keel::server::archive
