#include "base/clock.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace keel {
namespace {

TEST(ClockDeathTest, TheRealClockOutlivesStaticDestructors) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");  // The child is a new process, which has not used the clock yet.
  const auto exit_and_read = [] {
    std::atexit([] { Clock::Real().Now(); });  // This runs after the destructors of statics that are made later.
    Clock::Real().Now();
    std::exit(0);
  };
  EXPECT_EXIT(exit_and_read(), ::testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace keel
