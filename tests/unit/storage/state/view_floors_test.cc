#include "storage/state/view_floors.h"

#include "gtest/gtest.h"

namespace keel::storage {
namespace {

TEST(ViewFloorsTest, TheLowestFloorHoldsUntilTheLastViewAtItHasGone) {
  ViewFloors floors;
  EXPECT_EQ(floors.LowestUpTo(Revision(50)), Revision(50));
  for (const int64_t floor : {20, 30, 10, 30, 20}) floors.Add(Revision(floor));
  EXPECT_EQ(floors.views(), 5);
  EXPECT_EQ(floors.LowestUpTo(Revision(50)), Revision(10));
  EXPECT_EQ(floors.LowestUpTo(Revision(5)), Revision(5));
  floors.Remove(Revision(10));
  EXPECT_EQ(floors.LowestUpTo(Revision(50)), Revision(20));
  floors.Remove(Revision(20));
  floors.Remove(Revision(30));
  EXPECT_EQ(floors.LowestUpTo(Revision(50)), Revision(20));
  floors.Remove(Revision(20));
  EXPECT_EQ(floors.LowestUpTo(Revision(50)), Revision(30));
  floors.AwaitAbove(Revision(29), absl::InfiniteDuration());  // At once: nothing is held there.
  floors.Remove(Revision(30));
  EXPECT_EQ(floors.LowestUpTo(Revision(50)), Revision(50));
  EXPECT_EQ(floors.views(), 0);
}

}  // namespace
}  // namespace keel::storage
