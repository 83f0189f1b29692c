#pragma once

// Seeded randomness: the same seed gives the same sequence on every machine and compiler (xoshiro256**, seeded by
// splitmix64; both public domain algorithms by Blackman and Vigna). Not for secrets.

#include <array>
#include <bit>
#include <cstdint>

namespace keel {

// Owned by one thread.
class Random {
 public:
  explicit Random(uint64_t seed);

  uint64_t Next() {
    const uint64_t result = std::rotl(state_[1] * 5, 7) * 9;
    const uint64_t t = state_[1] << 17;
    state_[2] ^= state_[0];
    state_[3] ^= state_[1];
    state_[1] ^= state_[2];
    state_[0] ^= state_[3];
    state_[2] ^= t;
    state_[3] = std::rotl(state_[3], 45);
    return result;
  }
  // Uniform in [0, bound). REQUIRES: bound > 0.
  uint64_t Below(uint64_t bound);
  // Uniform in [first, last], both inclusive. REQUIRES: first <= last.
  int64_t Between(int64_t first, int64_t last);
  // True with probability `p`.
  bool Chance(double p) { return static_cast<double>(Next() >> 11) * 0x1.0p-53 < p; }

  // A seed from the machine's entropy, for those that may differ from run to run.
  static uint64_t EntropySeed();

 private:
  std::array<uint64_t, 4> state_;
};

}  // namespace keel
