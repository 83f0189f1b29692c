#include "server/cluster/versions/cluster_version.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/errors.h"

namespace keel::server {
namespace {

using ::testing::HasSubstr;
using Versions = std::vector<MemberVersion>;

MemberVersion Answering(const std::string& name, const std::string& release, uint32_t target = 0) {
  return {.record = {.name = name, .version = {.downgrade_target = target}},
          .answer = MemberVersion::Answer{.release = release, .downgrade_target = target}};
}

MemberVersion Silent(const std::string& name, uint32_t recorded) {
  return {.record = {.name = name, .version = {.running = recorded}}};
}

std::string WhyNoUsers(const Versions& members) { return std::string(CheckFeature(members, kUsersAndRoles).message()); }

TEST(ClusterVersionTest, ParsesVersions) {
  EXPECT_EQ(ParseVersion("0.1"), 1u);
  EXPECT_EQ(ParseVersion("3.5.9-rc.1+build"), 3005u);
  EXPECT_EQ(ParseVersion("0.1001"), 0u) << "must not be taken for 1.1";
  for (const char* text : {"", "1", "1.", "v0.1", "0.1.2.3", "0.-1", " 0.1", "0.99999999999999999999"}) {
    EXPECT_EQ(ParseVersion(text), std::nullopt) << text;
  }
  EXPECT_EQ(FormatVersion(3005), "3.5");
  EXPECT_GE(OwnVersion(), kUsersAndRoles.since);
}

TEST(ClusterVersionTest, TheOldestMemberHoldsFeaturesBack) {
  const Versions mixed = {Answering("n1", "0.2.0"), Answering("n2", "")};
  EXPECT_EQ(ClusterVersion(mixed), kFirstVersion);
  EXPECT_THAT(WhyNoUsers(mixed), HasSubstr("member n2 runs an older version"));
  const Versions upgraded = {Answering("n1", "0.2.0"), Answering("n2", "0.2.7")};
  EXPECT_EQ(ClusterVersion(upgraded), 2u);
  EXPECT_FALSE(CheckFeature(upgraded, kMigrations).ok());
  EXPECT_EQ(WhyNoUsers(upgraded), "");
}

TEST(ClusterVersionTest, TheRecordStandsInForAMemberThatDoesNotAnswer) {
  EXPECT_EQ(WhyNoUsers({Answering("n1", "0.2.0"), Silent("n2", 2)}), "");
  EXPECT_THAT(WhyNoUsers({Answering("n1", "0.2.0"), Silent("n2", 0)}), HasSubstr("member n2 does not answer"));
  MemberVersion rolled_back = Answering("n2", "");
  rolled_back.record.version.running = 2;
  EXPECT_EQ(ClusterVersion(Versions{rolled_back}), kFirstVersion);
}

TEST(ClusterVersionTest, AMemberThatWasAddedAndNeverStartedDoesNotCount) {
  MemberVersion added = Silent("", 0);
  EXPECT_THAT(WhyNoUsers({added}), HasSubstr("does not answer")) << "a founding member may start with any version";
  added.record.awaits_vote = true;
  EXPECT_EQ(WhyNoUsers({Answering("n1", "0.2.0"), added}), "");
}

TEST(ClusterVersionTest, ADowngradeGoesToAnOlderVersionAndOnlyOnce) {
  const Versions members = {Answering("n1", "0.2.0")};
  EXPECT_TRUE(CheckDowngrade(members, 1).ok());
  for (const uint32_t target : {0u, 2u, 3u}) {
    EXPECT_EQ(CheckDowngrade(members, target).message(), errors::kBadDowngradeTarget.text);
  }
  EXPECT_FALSE(CheckDowngrade(Versions{Answering("n1", "")}, 0).ok());
  const Versions downgrading = {Answering("n1", "0.2.0", 1)};
  EXPECT_EQ(CheckDowngrade(downgrading, 1).message(), errors::kDowngradeInProgress.text);
  EXPECT_EQ(ClusterVersion(downgrading), 1u);
  EXPECT_THAT(WhyNoUsers(downgrading), HasSubstr("keelctl downgrade cancel"));
}

TEST(ClusterVersionTest, AMemberIsReadyOnceItHasAppliedTheDowngrade) {
  MemberVersion lagging = Answering("n2", "0.2.0");
  lagging.record.version.downgrade_target = 1;
  api::UpgradeStatusResponse status;
  DescribeUpgrade(Versions{Answering("n1", "0.2.0", 1), lagging, Silent("n3", 2)}, &status);
  EXPECT_EQ(status.downgrade_target(), "0.1");
  ASSERT_EQ(status.members_size(), 3);
  EXPECT_TRUE(status.members(0).ready_for_downgrade());
  EXPECT_FALSE(status.members(1).ready_for_downgrade());
  EXPECT_FALSE(status.members(2).ready_for_downgrade());
  EXPECT_EQ(status.members(2).version(), "0.2");
  EXPECT_FALSE(status.features(0).available());
}

}  // namespace
}  // namespace keel::server
