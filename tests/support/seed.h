#pragma once

#include <cstdint>

namespace keel {

// Returns the seed of a randomised test. It is fixed, unless the variable KEEL_SEED gives another, as in scripts/soak.
uint64_t TestSeed();

// Returns the number in the environment variable `name`, or `otherwise` if that is not set. Other text aborts the test.
uint64_t NumberFromEnvironment(const char* name, uint64_t otherwise);

}  // namespace keel
