#include "server/cluster/membership/own_address.h"

#include <gtest/gtest.h>

#include <fstream>

#include "tests/unit/server/member/member_fixture.h"

namespace keel::server {
namespace {

const PeerUrls kOldUrls = {"http://10.0.0.1:2380"}, kNewUrls = {"http://10.0.0.2:2380"},
               kThirdUrls = {"http://10.0.0.3:2380"};

TEST(OwnAddressTest, FlagsThatHaveChangedSayWhereTheMemberIs) {
  const struct {
    const char* what;
    OwnAddress address;
    bool has_moved;
  } kTable[] = {
      {"no flag", {.flags = {}, .listed = kOldUrls, .settled = kNewUrls, .alone = true}, false},
      {"both agree", {.flags = kOldUrls, .listed = kOldUrls, .settled = kNewUrls}, false},
      {"new flags", {.flags = kNewUrls, .listed = kOldUrls, .settled = kOldUrls}, true},
      {"flags of long ago", {.flags = kOldUrls, .listed = kNewUrls, .settled = kNewUrls}, true},
      {"an update of the list", {.flags = kOldUrls, .listed = kNewUrls, .settled = kOldUrls}, false},
      {"the same, alone", {.flags = kOldUrls, .listed = kNewUrls, .settled = kOldUrls, .alone = true}, false},
      {"both have changed", {.flags = kNewUrls, .listed = kThirdUrls, .settled = kOldUrls}, true},
      // In the next cases `settled` is empty, as in a directory from a version that did not record the flags.
      {"a founder's new flags", {.flags = kNewUrls, .listed = kOldUrls, .listed_are_first = true}, true},
      {"a founder's first flags", {.flags = kOldUrls, .listed = kNewUrls, .flags_are_first = true}, false},
      {"one that joined", {.flags = kNewUrls, .listed = kOldUrls}, false},
      {"one that is alone", {.flags = kNewUrls, .listed = kOldUrls, .alone = true}, true},
  };
  for (const auto& row : kTable) EXPECT_EQ(HasMoved(row.address), row.has_moved) << row.what;
}

using Step = AddressMove::Step;
constexpr absl::Duration kMovePatience = absl::Seconds(5);

TEST(AddressMoveTest, AMovedMemberPublishesAsSoonAsThereIsALeader) {
  AddressMove move(true, kMovePatience);
  const absl::Time now = absl::UnixEpoch();
  EXPECT_EQ(move.Next(now, {}), Step::kWait);
  EXPECT_EQ(move.Next(now, {.has_leader = true}), Step::kPublish);
  EXPECT_EQ(move.Next(now, {.has_leader = true}), Step::kPublish) << "until it has been done";
  EXPECT_EQ(move.Next(now, {.has_leader = true, .published = true}), Step::kSettled);
}

TEST(AddressMoveTest, AChangeOfTheListStaysWhenTheMemberIsReachedThere) {
  AddressMove move(false, kMovePatience);
  absl::Time now = absl::UnixEpoch();
  EXPECT_EQ(move.Next(now, {.can_elect = true}), Step::kWait);
  now += kMovePatience / 2;
  EXPECT_EQ(move.Next(now, {.has_leader = true, .can_elect = true}), Step::kSettled);
}

TEST(AddressMoveTest, WhoeverReachesAQuorumThatDoesNotReachItHasMoved) {
  AddressMove move(false, kMovePatience);
  absl::Time now = absl::UnixEpoch();
  // The member keeps waiting while the whole cluster is down, because that is no sign of a wrong address.
  EXPECT_EQ(move.Next(now, {}), Step::kWait);
  now += 10 * kMovePatience;
  EXPECT_EQ(move.Next(now, {}), Step::kWait);
  EXPECT_EQ(move.Next(now, {.can_elect = true}), Step::kWait);
  now += kMovePatience / 2;
  EXPECT_EQ(move.Next(now, {}), Step::kWait);
  now += kMovePatience;
  EXPECT_EQ(move.Next(now, {.can_elect = true}), Step::kWait) << "counted anew";
  now += kMovePatience;
  EXPECT_EQ(move.Next(now, {.can_elect = true}), Step::kAnnounce);
  EXPECT_EQ(move.Next(now, {.can_elect = true}), Step::kWait);
  EXPECT_EQ(move.Next(now, {.has_leader = true, .can_elect = true}), Step::kPublish);
}

TEST(SettledUrlsTest, AMoveThatACrashHasInterruptedCanBeTakenBack) {
  const TempDir dir;
  ASSERT_TRUE(WriteSettledUrls(dir.path(), kOldUrls).ok());
  NoteMoveBegins(dir.path(), kNewUrls);
  const std::optional<PeerUrls> settled = ReadSettledUrls(dir.path());
  EXPECT_TRUE(HasMoved({.flags = kOldUrls, .listed = kNewUrls, .settled = settled}));
  EXPECT_TRUE(HasMoved({.flags = kNewUrls, .listed = kOldUrls, .settled = settled}));
  EXPECT_FALSE(HasMoved({.flags = kOldUrls, .listed = kOldUrls, .settled = settled}));
}

TEST(SettledUrlsTest, AreKeptInTheDirectory) {
  const TempDir dir;
  EXPECT_EQ(ReadSettledUrls(dir.path()), std::nullopt);
  ASSERT_TRUE(WriteSettledUrls(dir.path(), kOldUrls).ok());
  EXPECT_EQ(ReadSettledUrls(dir.path()), kOldUrls);
  std::ofstream(dir.path() + "/ADVERTISED.tmp") << "of a process that was killed";
  const PeerUrls two = {kOldUrls[0], kNewUrls[0]};
  ASSERT_TRUE(WriteSettledUrls(dir.path(), two).ok());
  EXPECT_EQ(ReadSettledUrls(dir.path()), two);
  EXPECT_FALSE(WriteSettledUrls(dir.path() + "/missing", kOldUrls).ok());
}

}  // namespace
}  // namespace keel::server
