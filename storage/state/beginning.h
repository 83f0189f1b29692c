#pragma once

// A cluster begins with a state that is empty, restored or imported. A fingerprint tells these states apart.

#include <cstdint>

namespace keel::storage {

struct StatePoint;

// The result is the same for all who have taken the state from the same backup in the same way, in any version. It is
// never zero.
uint64_t FingerprintOf(const StatePoint& point);

// Returns the beginning() of a store that was empty at its Bootstrap().
uint64_t EmptyBeginning();

}  // namespace keel::storage
