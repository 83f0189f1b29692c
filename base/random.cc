#include "base/random.h"

#include <random>

#include "base/check.h"

namespace keel {
namespace {

uint64_t SplitMix(uint64_t& x) {
  x += 0x9e3779b97f4a7c15;
  uint64_t z = x;
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
  z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
  return z ^ (z >> 31);
}

}  // namespace

Random::Random(uint64_t seed) {
  for (uint64_t& word : state_) word = SplitMix(seed);
}

uint64_t Random::Below(uint64_t bound) {
  KEEL_CHECK_GT(bound, 0u);
  // Rejects the few values that would make the low results likelier.
  while (true) {
    const uint64_t x = Next();
    if (x >= bound || x >= -bound % bound) return x % bound;  // The first test saves a division.
  }
}

int64_t Random::Between(int64_t first, int64_t last) {
  KEEL_CHECK_LE(first, last);
  return first + static_cast<int64_t>(Below(static_cast<uint64_t>(last - first) + 1));
}

uint64_t Random::EntropySeed() {
  std::random_device device;
  return (static_cast<uint64_t>(device()) << 32) | device();
}

}  // namespace keel
