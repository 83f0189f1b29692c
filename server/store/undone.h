#pragma once

#include "server/store/store.h"

namespace keel::server {

// A client knows of a change at revision `known` that the state lacks. Returns the revision of the restore or recovery
// that has undone it, or zero.
int64_t UndoneAt(const Store& store, uint64_t known);

// Returns whether new locks wait after a restore or a recovery.
bool IsInLockGrace(const Store& store);

}  // namespace keel::server
