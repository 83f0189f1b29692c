#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "tests/support/eventually.h"
#include "tests/support/members.h"
#include "tests/support/temp_dir.h"

namespace keel {
namespace {

TEST(SupportTest, EventuallyPollsUntilTheConditionHoldsOrTheTimeIsUp) {
  int polls = 0;
  EXPECT_TRUE(Eventually([&] { return ++polls == 3; }));
  EXPECT_EQ(polls, 3);
  EXPECT_FALSE(Eventually([] { return false; }, absl::Milliseconds(10)));
}

TEST(SupportTest, ATempDirIsRemovedWithItsFiles) {
  for (const TempDir::Medium medium : {TempDir::Medium::kDisk, TempDir::Medium::kMemory}) {
    std::string path;
    {
      const TempDir dir(medium);
      path = dir.path();
      ASSERT_TRUE(std::ofstream(dir / "file") << "text");
    }
    EXPECT_FALSE(std::filesystem::exists(path));
  }
}

TEST(SupportTest, AMemberThatExitsIsReportedWithItsLog) {
  const TempDir dir;
  tools::LocalCluster cluster = NewCluster({.keeld = "echo", .dir = dir.path(), .members = 1});
  const absl::Status status = StartMembers(cluster, [](const std::string&) { return absl::UnavailableError("down"); });
  EXPECT_THAT(status.ToString(), ::testing::ContainsRegex("n1 has exited.*down.*--name=n1"));
}

}  // namespace
}  // namespace keel
