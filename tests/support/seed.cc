#include "tests/support/seed.h"

#include <cstdlib>

#include "absl/strings/numbers.h"
#include "base/check.h"

namespace keel {

uint64_t TestSeed() {
  constexpr uint64_t kFixedSeed = 1000;  // Some suites run the seeds 1 to 4 beside this one.
  return NumberFromEnvironment("KEEL_SEED", kFixedSeed);
}

uint64_t NumberFromEnvironment(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  if (text == nullptr) return otherwise;
  uint64_t number = 0;
  KEEL_CHECK(absl::SimpleAtoi(text, &number)) << name << " is '" << text << "'; give a whole number";
  return number;
}

}  // namespace keel
