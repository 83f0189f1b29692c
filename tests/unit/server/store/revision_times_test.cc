#include "server/store/read/revision_times.h"

#include <gtest/gtest.h>

namespace keel::server {
namespace {

absl::Time Second(int64_t n) { return absl::FromUnixSeconds(n); }

void ExpectApplied(const RevisionTimes& times, int64_t revision, absl::Time earliest, absl::Time latest) {
  const RevisionTimes::Interval found = times.Find(revision).value_or(RevisionTimes::Interval{});
  EXPECT_EQ(found.earliest, earliest) << revision;
  EXPECT_EQ(found.latest, latest) << revision;
}

TEST(RevisionTimesTest, ARevisionLiesBetweenTheSamplesAroundIt) {
  RevisionTimes times;
  EXPECT_FALSE(times.Find(1).has_value());
  times.Sample(10, Second(100));
  times.Sample(10, Second(500));
  times.Sample(13, Second(501));
  times.Sample(13, Second(502));
  ExpectApplied(times, 1, absl::InfinitePast(), Second(100));
  ExpectApplied(times, 10, absl::InfinitePast(), Second(100));
  ExpectApplied(times, 11, Second(500), Second(501));
  ExpectApplied(times, 13, Second(500), Second(501));
  ExpectApplied(times, 14, Second(502), absl::InfiniteFuture());
  EXPECT_EQ(times.size(), 2u);
}

TEST(RevisionTimesTest, ATimeIsExactUnlessTheRevisionChangedBetweenTheSamplesAroundIt) {
  RevisionTimes times;
  times.Sample(5, Second(10));
  times.Sample(5, Second(20));
  times.Sample(9, Second(30));
  const int64_t cases[][3] = {{9, 0, 0}, {15, 5, 5}, {25, 5, 9}, {30, 9, 9}, {31, 9, INT64_MAX}};
  for (const auto& [seconds, at_least, at_most] : cases) {
    const RevisionTimes::Bounds found = times.At(Second(seconds)).value_or(RevisionTimes::Bounds{});
    EXPECT_EQ(found.at_least, at_least) << seconds;
    EXPECT_EQ(found.at_most, at_most) << seconds;
  }
}

TEST(RevisionTimesTest, AWeekOfWritesFitsAndKeepsEveryAgeWithinOnePercent) {
  constexpr int64_t kSeconds = int64_t{7} * 24 * 3600;
  RevisionTimes times;
  for (int64_t second = 1; second <= kSeconds; ++second) times.Sample(second, Second(second));
  EXPECT_LE(times.size(), 8192u);
  for (int64_t revision = 2; revision <= kSeconds; revision += 97) {
    const RevisionTimes::Interval found = times.Find(revision).value_or(RevisionTimes::Interval{});
    ASSERT_LE(found.earliest, Second(revision - 1)) << revision;
    ASSERT_GE(found.latest, Second(revision)) << revision;
    ASSERT_LE(found.latest - found.earliest, absl::Seconds(1 + (kSeconds - revision) / 100)) << revision;
  }
}

}  // namespace
}  // namespace keel::server
