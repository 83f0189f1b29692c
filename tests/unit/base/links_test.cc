#include "base/links.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <unistd.h>

#include <filesystem>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/support/temp_dir.h"

namespace keel {
namespace {

namespace fs = std::filesystem;

class LinksTest : public ::testing::Test {
 protected:
  TempDir temp_;
  const fs::path dir_ = fs::canonical(temp_.path());
};

TEST_F(LinksTest, LeadToWhereAFileIsOrWouldBe) {
  fs::create_directory(dir_ / "disk");
  fs::create_symlink("disk/new", dir_ / "relative");
  fs::create_symlink(dir_ / "relative", dir_ / "chain");
  fs::create_symlink("round", dir_ / "round");
  EXPECT_EQ(FollowLinks(dir_ / "plain").path, dir_ / "plain");
  EXPECT_EQ(FollowLinks(dir_ / "chain").path, dir_ / "disk/new");
  EXPECT_EQ(FollowLinks(dir_ / "round").path, dir_ / "round");
  EXPECT_EQ(FollowLinks("here").path, "here");
  EXPECT_FALSE(FollowLinks(dir_ / "chain").is_open_file);
}

TEST_F(LinksTest, AnOpenFileHasADescriptorAndNoName) {
  const int fd = open((dir_ / "file").c_str(), O_CREAT | O_WRONLY, 0600);
  ASSERT_GE(fd, 0);
  fs::create_symlink("/dev/stdout", dir_ / "out");
  EXPECT_EQ(FollowLinks("/dev/stdout").descriptor, 1);
  EXPECT_EQ(FollowLinks(dir_ / "out").descriptor, 1);
  EXPECT_EQ(FollowLinks(absl::StrCat("/dev/fd/", fd)).descriptor, fd);
  EXPECT_EQ(FollowLinks(absl::StrCat("/proc/self/fd/", fd)).descriptor, fd);
  const FollowedPath others = FollowLinks(absl::StrCat("/proc/", getppid(), "/fd/1"));
  EXPECT_TRUE(others.is_open_file);
  EXPECT_FALSE(others.descriptor.has_value());
  close(fd);
}

}  // namespace
}  // namespace keel
