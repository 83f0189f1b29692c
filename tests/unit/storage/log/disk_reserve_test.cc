#include "storage/disk_reserve.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/temp_dir.h"
#include "tests/unit/storage/log/mounted_image.h"

namespace {

// As ZFS does, fallocate() makes a file longer and takes no room for it.
std::atomic<bool> allocates_nothing = false;

}  // namespace

extern "C" int fallocate(int fd, int mode, off_t offset, off_t bytes) {
  if (!allocates_nothing) return static_cast<int>(syscall(SYS_fallocate, fd, mode, offset, bytes));
  struct stat st;
  if (fstat(fd, &st) != 0) return -1;
  return offset + bytes > st.st_size ? ftruncate(fd, offset + bytes) : 0;
}

namespace keel::storage {
namespace {

uint64_t Free(const std::string& dir) { return std::filesystem::space(dir).available; }

// On a disk of its own, of which the reserve is a tenth.
class DiskReserveTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kReserve = 8u << 20;

  void SetUp() override {
    if (::mount("keel-test", dir_.path().c_str(), "tmpfs", 0, "size=80m") != 0) {
      GTEST_SKIP() << "mounting a small file system needs root";
    }
    is_mounted_ = true;
  }
  void TearDown() override {
    allocates_nothing = false;
    if (is_mounted_) ::umount2(dir_.path().c_str(), MNT_DETACH);
  }

  // Somebody else takes all but so much.
  void LeaveFree(uint64_t bytes) {
    filler_bytes_ += Free(dir_.path()) - bytes;
    const int fd = ::open((dir_ / "filler").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    EXPECT_EQ(::fallocate(fd, 0, 0, static_cast<off_t>(filler_bytes_)), 0);
    ::close(fd);
  }
  bool IsKept() const { return std::filesystem::exists(dir_ / "RESERVE"); }

  TempDir dir_;

 private:
  bool is_mounted_ = false;
  uint64_t filler_bytes_ = 0;
};

TEST_F(DiskReserveTest, IsLetGoWhileAFlushStillFits) {
  DiskReserve reserve(dir_.path());
  EXPECT_FALSE(reserve.IsLow());
  EXPECT_EQ(reserve.BytesUntilLow(), 8 * kReserve);
  reserve.Keep();
  EXPECT_TRUE(IsKept());
  EXPECT_EQ(reserve.BytesUntilLow(), 8 * kReserve) << "the reserve is there for the same purpose";
  LeaveFree(kReserve * 3 / 4);
  EXPECT_TRUE(reserve.IsLow());
  EXPECT_EQ(reserve.BytesUntilLow(), 0u);
  EXPECT_TRUE(IsKept());
  LeaveFree(kReserve / 2);
  EXPECT_TRUE(reserve.IsLow());
  EXPECT_FALSE(IsKept());
  EXPECT_FALSE(reserve.IsSpent());
  LeaveFree(kReserve / 2);
  EXPECT_TRUE(reserve.IsLow());
  EXPECT_TRUE(reserve.IsSpent());
}

TEST_F(DiskReserveTest, WhatIsToSpareDoesNotMakeTheDiskLow) {
  EXPECT_EQ(DiskReserve::SpareBytes(dir_.path()), 8 * kReserve);
  LeaveFree(5 * kReserve);
  LeaveFree(5 * kReserve - DiskReserve::SpareBytes(dir_.path()));
  EXPECT_FALSE(DiskReserve(dir_.path()).IsLow());
  EXPECT_EQ(DiskReserve::SpareBytes(dir_.path()), kReserve / 4) << "little passes all the same";
}

// Keeps the reserve, which may take several turns; then all of it has to be bytes that no file system makes smaller.
void ExpectWritten(DiskReserve* reserve, const std::string& dir, uint64_t bytes) {
  const uint64_t free = Free(dir);
  for (int i = 0; i < 20; ++i) {
    EXPECT_FALSE(reserve->IsLow());
    reserve->Keep();
  }
  EXPECT_LE(Free(dir), free - bytes);
  ASSERT_EQ(std::filesystem::file_size(reserve->path()), bytes);
  std::vector<uint64_t> words(bytes / sizeof(uint64_t));
  std::ifstream(reserve->path(), std::ios::binary)
      .read(reinterpret_cast<char*>(words.data()), static_cast<std::streamsize>(bytes));
  std::sort(words.begin(), words.end());
  EXPECT_EQ(std::adjacent_find(words.begin(), words.end()), words.end()) << "it could be made smaller";
}

TEST_F(DiskReserveTest, IsWrittenWhereAllocatingTakesNothing) {
  allocates_nothing = true;
  DiskReserve reserve(dir_.path());
  ExpectWritten(&reserve, dir_.path(), kReserve);
  // What an older version had only allocated is no reserve.
  ASSERT_EQ(::truncate(reserve.path().c_str(), 0), 0);
  ASSERT_EQ(::truncate(reserve.path().c_str(), kReserve), 0);
  DiskReserve next(dir_.path());
  ExpectWritten(&next, dir_.path(), kReserve);
}

TEST(DiskReserveOnExt2Test, IsWrittenWhereNothingCanBeAllocated) {
  TempDir dir;
  const MountedImage image(dir.path(), 100, "mkfs.ext2 -q -m 0", "");
  if (!image.is_mounted()) GTEST_SKIP() << image.why_not();
  struct statvfs disk;
  ASSERT_EQ(::statvfs(dir.path().c_str(), &disk), 0);
  DiskReserve reserve(dir.path());
  ExpectWritten(&reserve, dir.path(), disk.f_blocks * disk.f_frsize / 10 / 4096 * 4096);
}

// The file system itself says all the while that there is plenty of room.
class QuotaTest : public ::testing::Test {
 protected:
  static constexpr int kLimit = 100;  // MiB, of 300.

  void SetUp() override {
    if (!image_.is_mounted() || !image_.Limit(kLimit)) GTEST_SKIP() << image_.why_not();
  }

  // Somebody else takes all that may be had.
  void Fill() {
    std::ofstream filler(data_ + "/filler", std::ios::binary);
    while (filler.write(std::string(1 << 20, 'x').data(), 1 << 20).flush()) {
    }
  }
  // Within some tries.
  bool HasRoomAgain(DiskReserve* reserve) {
    for (int i = 0; i < 4; ++i) {
      if (!reserve->IsLow()) return true;
      clock_.Advance(absl::Minutes(1));
    }
    return false;
  }

  TempDir dir_;
  MountedImage image_{dir_.path(), 300, "mkfs.btrfs -q", "compress-force=zlib"};
  const std::string data_ = dir_.path();
  ManualClock clock_;
};

TEST_F(QuotaTest, ThereIsRoomAgainOnceItCanBeTaken) {
  DiskReserve reserve(data_, &clock_);
  EXPECT_FALSE(reserve.IsLow());
  reserve.Keep();
  const uint64_t kept = std::filesystem::file_size(reserve.path());
  EXPECT_GT(kept, 20u << 20);
  Fill();
  EXPECT_FALSE(reserve.IsLow()) << "nothing shows";
  EXPECT_GT(reserve.FreeBytes(), uint64_t{kLimit} << 20);

  EXPECT_TRUE(reserve.RanOut());
  EXPECT_FALSE(std::filesystem::exists(reserve.path()));
  EXPECT_FALSE(reserve.RanOut()) << "there is no more";
  EXPECT_LE(reserve.FreeBytes(), 2 * kept);
  EXPECT_FALSE(HasRoomAgain(&reserve));
  std::filesystem::remove(data_ + "/filler");
  EXPECT_TRUE(HasRoomAgain(&reserve));
  EXPECT_EQ(std::filesystem::file_size(reserve.path()), kept);
}

TEST_F(QuotaTest, AStartGetsTheReservesRoomOrIsRefused) {
  DiskReserve before(data_, &clock_);
  before.Keep();
  Fill();
  DiskReserve reserve(data_, &clock_);
  const absl::Status with_reserve = reserve.CheckStart(true);
  EXPECT_TRUE(with_reserve.ok()) << with_reserve;
  EXPECT_TRUE(reserve.IsLow());
  std::filesystem::rename(data_ + "/filler", data_ + "/filler-1");
  Fill();
  const absl::Status refused = DiskReserve(data_, &clock_).CheckStart(true);
  EXPECT_EQ(refused.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_NE(refused.ToString().find("Disk quota exceeded"), std::string::npos) << refused;
  EXPECT_NE(refused.ToString().find("make room"), std::string::npos) << refused;
}

}  // namespace
}  // namespace keel::storage
