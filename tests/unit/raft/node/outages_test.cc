#include "raft/outages.h"

#include <gtest/gtest.h>

namespace keel::raft {
namespace {

class OutagesTest : public ::testing::Test {
 protected:
  static absl::Time Second(int64_t second) { return absl::FromUnixSeconds(second); }
  int64_t Since(int from, int now) const { return absl::ToInt64Seconds(outages_.Since(Second(from), Second(now))); }

  Outages outages_{absl::Seconds(2), Second(0)};
};

TEST_F(OutagesTest, OnlyGapsLongerThanAnElectionTimeoutCount) {
  for (const int second : {1, 3, 13, 14, 19, 20}) outages_.NoteLeader(Second(second));
  EXPECT_EQ(Since(0, 22), 15);
  EXPECT_EQ(Since(10, 22), 8);
  EXPECT_EQ(Since(19, 22), 0);
}

TEST_F(OutagesTest, AnOutageCountsBeforeATickHasEndedIt) {
  outages_.NoteLeader(Second(1));
  EXPECT_EQ(Since(0, 9), 8);
  EXPECT_EQ(Since(5, 9), 4);
}

TEST_F(OutagesTest, TheOldestAreForgotten) {
  for (int second = 10; second <= 10000; second += 10) outages_.NoteLeader(Second(second));
  EXPECT_EQ(Since(0, 10000), 10 * int64_t{Outages::kRememberedMax});
}

}  // namespace
}  // namespace keel::raft
