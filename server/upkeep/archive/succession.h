#pragma once

// An archive can hold several clusters. The one that has written last is not always the one to restore: it may be a
// rehearsal, an empty start, or an old directory that somebody has started by mistake. There is no I/O.

#include "absl/status/status.h"
#include "server/upkeep/archive/catalog.h"

namespace keel::server::archive {

// Fails if the files do not show that `last` has come after all other clusters. The catalog is not separated.
absl::Status CheckIsLast(const History& last, const Catalog& catalog);

// Fails unless `last` has taken the place of every cluster with keys or accounts, directly or through others. A cluster
// takes the place of another one by beginning with all its writes, by serving for a day after it, or by the operator's
// consent.
absl::Status CheckPassesOverNone(const History& last, const Catalog& catalog);

}  // namespace keel::server::archive
