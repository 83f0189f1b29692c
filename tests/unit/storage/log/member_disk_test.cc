#include "storage/member_disk.h"

#include <gtest/gtest.h>
#include <sys/mount.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "tests/support/temp_dir.h"

namespace keel::storage {
namespace {

namespace fs = std::filesystem;

// Puts the data directory on one small disk, and the state directory on another.
class MemberDiskTest : public ::testing::Test {
 protected:
  void SetUp() override {
    fs::create_directories(dir_ / "data");
    if (!Mount(dir_ / "data") || !fs::create_directory(state_) || !Mount(state_)) {
      GTEST_SKIP() << "mounting small file systems needs root";
    }
    fs::create_directory(dir_ / "data/log");
  }
  void TearDown() override {
    ::umount2(state_.c_str(), MNT_DETACH);
    ::umount2((dir_ / "data").c_str(), MNT_DETACH);
  }

  static bool Mount(const std::string& path) { return ::mount("keel-test", path.c_str(), "tmpfs", 0, "size=40m") == 0; }
  static void Fill(const std::string& dir) {
    std::ofstream filler(dir + "/filler", std::ios::binary);
    while (filler.write(std::string(1 << 16, 'x').data(), 1 << 16).flush()) {
    }
  }
  // Writes a 1 MiB file. Like the Raft log, it retries on a full disk if `disk` can free some space.
  absl::Status Write(MemberDisk* disk, const std::string& path) {
    auto file = WithRoom(*disk, path, [&] { return disk->Create(path); });
    if (!file.ok()) return file.status();
    return WithRoom(*disk, path, [&] { return (*file)->Write(0, std::string(1 << 20, 'y')); });
  }

  TempDir dir_;
  const std::string state_ = dir_ / "data/state";
};

TEST_F(MemberDiskTest, EachFileSystemOfAMemberHasAReserve) {
  MemberDisk disk(dir_ / "data/");
  EXPECT_FALSE(disk.IsLow());
  disk.Keep();
  EXPECT_TRUE(fs::exists(dir_ / "data/RESERVE"));
  EXPECT_TRUE(fs::exists(state_ + "/RESERVE"));
  EXPECT_FALSE(fs::exists(dir_ / "data/log/RESERVE"));
  EXPECT_GT(disk.BytesUntilLow(), 0u);
  Fill(state_);
  EXPECT_GT(disk.FreeBytes(dir_ / "data/log"), 0u);
  EXPECT_EQ(disk.FreeBytes(state_ + "/gen-1"), 0u);
  EXPECT_EQ(disk.BytesUntilLow(), 0u);
  const absl::Status written = Write(&disk, state_ + "/file");
  EXPECT_TRUE(written.ok()) << written;
  EXPECT_TRUE(fs::exists(dir_ / "data/RESERVE"));
  EXPECT_TRUE(disk.IsLow());
}

TEST_F(MemberDiskTest, AWriteWithoutRoomWaitsUntilThereIsSomeOrTheMemberStops) {
  MemberDisk disk(dir_ / "data");
  Fill(dir_ / "data");
  std::thread others([&] { fs::remove(dir_ / "data/filler"); });
  const absl::Status written = Write(&disk, dir_ / "data/log/file");
  EXPECT_TRUE(written.ok()) << written;
  others.join();

  Fill(dir_ / "data");
  std::thread stop([&] { disk.StopWaiting(); });
  const absl::Status stopped = Write(&disk, dir_ / "data/log/another");
  stop.join();
  EXPECT_TRUE(IsNoRoom(stopped)) << stopped;
}

}  // namespace
}  // namespace keel::storage
