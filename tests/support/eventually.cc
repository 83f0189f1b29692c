#include "tests/support/eventually.h"

#include <algorithm>
#include <chrono>
#include <thread>

namespace keel {

bool Eventually(const std::function<bool()>& holds, absl::Duration timeout) {
  using std::chrono::steady_clock;  // Some tests move the wall clock.
  constexpr steady_clock::duration kPauseMin = std::chrono::milliseconds(5);
  constexpr steady_clock::duration kPauseMax = std::chrono::milliseconds(50);
  const steady_clock::time_point begin = steady_clock::now();
  while (true) {
    const steady_clock::time_point asked = steady_clock::now();
    if (holds()) return true;
    if (absl::FromChrono(asked - begin) >= timeout) return false;
    // Poll an expensive condition less often, to leave the processor to the work that will make the condition true.
    std::this_thread::sleep_for(std::clamp(10 * (steady_clock::now() - asked), kPauseMin, kPauseMax));
  }
}

}  // namespace keel
