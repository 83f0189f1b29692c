#pragma once

#include <cstdint>
#include <string>
#include "base/random.h"

namespace keel {

// Returns bytes that do not compress. Equal values still compress against each other, so give each its own seed.
inline std::string Noise(size_t bytes, uint64_t seed = 1) {
  Random random(seed);
  std::string noise(bytes, '\0');
  for (char& byte : noise) byte = static_cast<char>(random.Next());
  return noise;
}

}  // namespace keel
