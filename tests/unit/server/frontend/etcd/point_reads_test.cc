#include "server/store/read/point_reads.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

namespace keel::server {
namespace {

const absl::Time kBegin = absl::FromUnixSeconds(1000);
const absl::Time kEnd = kBegin + absl::Milliseconds(50);

class PointReadsTest : public ::testing::Test {
 protected:
  PointReadsTest() { PointReads().Ran(kBegin, kEnd); }  // What this thread had read before is old news.

  PointReads points_;
};

TEST_F(PointReadsTest, WhoWasOnlyPushedAsideGoesOn) {
  points_.Ran(kBegin, kEnd);
  EXPECT_TRUE(points_.MayRunHere(kEnd));
}

TEST_F(PointReadsTest, WhoHadToWaitForTheDiskLeavesItToOthersForASecond) {
  std::string path = ::testing::TempDir() + "/keel-points-XXXXXX";
  const int fd = mkstemp(path.data());
  ASSERT_GE(fd, 0);
  std::string block(1 << 20, 'x');
  ASSERT_EQ(write(fd, block.data(), block.size()), static_cast<ssize_t>(block.size()));
  ASSERT_EQ(fsync(fd), 0);
  ASSERT_EQ(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
  rusage before{};
  rusage after{};
  getrusage(RUSAGE_THREAD, &before);
  ASSERT_EQ(pread(fd, block.data(), block.size(), 0), static_cast<ssize_t>(block.size()));
  getrusage(RUSAGE_THREAD, &after);
  close(fd);
  unlink(path.c_str());
  if (before.ru_inblock == after.ru_inblock) GTEST_SKIP() << ::testing::TempDir() << " is not on a disk";

  points_.Ran(kBegin, kEnd);
  EXPECT_FALSE(points_.MayRunHere(kEnd));
  EXPECT_TRUE(points_.MayRunHere(kEnd + absl::Seconds(1)));
}

}  // namespace
}  // namespace keel::server
