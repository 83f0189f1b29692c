#include "base/batch_scope.h"

#include <gtest/gtest.h>

#include <string>
#include <thread>

namespace keel {
namespace {

TEST(BatchScopeTest, WorkRunsInOrderAtTheEndOfTheInnermostScope) {
  std::string done;
  {
    const BatchScope outer;
    BatchScope::Defer([&] { done += 'a'; });
    {
      const BatchScope inner;
      BatchScope::Defer([&] { done += 'b'; });
      EXPECT_EQ(done, "");
    }
    BatchScope::Defer([&] { done += 'c'; });
    EXPECT_EQ(done, "b");
  }
  EXPECT_EQ(done, "bac");
}

TEST(BatchScopeTest, OnlyAnOpenScopeOfThisThreadTakesWorkAndOnlyUpToItsBound) {
  EXPECT_FALSE(BatchScope::HasRoom());
  const BatchScope scope;
  std::thread([] { EXPECT_FALSE(BatchScope::HasRoom()); }).join();
  for (size_t i = 0; i < BatchScope::kDeferredMax; ++i) {
    ASSERT_TRUE(BatchScope::HasRoom());
    BatchScope::Defer([] {});
  }
  EXPECT_FALSE(BatchScope::HasRoom());
}

}  // namespace
}  // namespace keel
