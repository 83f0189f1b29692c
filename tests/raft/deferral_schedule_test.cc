#include "raft/deferral_schedule.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/random.h"

namespace keel::raft {
namespace {

// The first period begins at time 0.
class DeferralScheduleTest : public testing::Test {
 protected:
  DeferralScheduleTest() {
    schedule_.OnTick(DeferralSchedule::kSteadyEntries);
    EXPECT_FALSE(Defers(0, 1, 0));
  }

  bool Defers(int64_t microseconds, uint64_t last, uint64_t committed_everywhere) {
    return schedule_.OnTurn(absl::FromUnixMicros(microseconds),
                            {.last = Index(last), .committed_everywhere = Index(committed_everywhere)});
  }
  int64_t Due() const { return absl::ToUnixMicros(schedule_.turn_due()); }

  DeferralSchedule schedule_;
};

TEST_F(DeferralScheduleTest, EachPeriodEndsWithATurnThatDefersNothing) {
  for (const int64_t end : {5000, 10000, 15000}) {
    EXPECT_TRUE(Defers(end - 1, 1, 0));
    EXPECT_EQ(Due(), end);
    EXPECT_FALSE(Defers(end, 1, 0));
  }
}

TEST_F(DeferralScheduleTest, FewWritesEndTheDeferralAndItsTimer) {
  schedule_.OnTick(DeferralSchedule::kSteadyEntries - 1);
  EXPECT_FALSE(Defers(1, 1, 1));
  EXPECT_EQ(schedule_.turn_due(), absl::InfiniteFuture());
}

TEST_F(DeferralScheduleTest, APeriodEndsWhenTheOldestOutstandingEntryIsDue) {
  EXPECT_TRUE(Defers(1000, 1, 0));  // This turn appends entry 2,
  EXPECT_TRUE(Defers(2000, 2, 0));  // and this one entry 3.
  EXPECT_TRUE(Defers(5000, 3, 1));
  EXPECT_EQ(Due(), 6000);
  EXPECT_TRUE(Defers(6000, 3, 2));
  EXPECT_FALSE(Defers(7000, 3, 2));
}

TEST_F(DeferralScheduleTest, FollowersThatKeepUpExtendAPeriodToItsLimit) {
  for (int ms = 1; ms <= 150; ++ms) EXPECT_EQ(Defers(int64_t{ms} * 1000, ms + 3, ms), ms % 50 != 0) << ms;
}

// The raft thread sleeps until turn_due(), and is not told of other threads' turns.
TEST_F(DeferralScheduleTest, TheDueTimeNeverMovesBackAndNoEntryWaitsLongerThanAPeriod) {
  constexpr uint64_t kSeed = 1;
  SCOPED_TRACE(testing::Message() << "seed " << kSeed);
  Random random(kSeed);
  std::vector<int64_t> appended_at = {0};  // Entry 1 first.
  uint64_t everywhere = 0;
  uint64_t flushed = 1;
  int64_t now = 0;
  for (int turn = 0; turn < 100000; ++turn) {
    const int64_t due = Due();
    now = std::min(due, now + static_cast<int64_t>(random.Below(400)));
    const bool defers = Defers(now, appended_at.size(), everywhere);
    if (random.Below(2) == 0) appended_at.push_back(now);
    if (!defers) flushed = appended_at.size();
    ASSERT_GE(Due(), due);
    if (const uint64_t sent = std::max(flushed, everywhere); sent < appended_at.size()) {
      ASSERT_LE(Due(), appended_at[sent] + 5000) << "entry " << sent + 1;
    }
    if (random.Below(6) == 0) everywhere += random.Below(appended_at.size() - everywhere + 1);
  }
}

}  // namespace
}  // namespace keel::raft
