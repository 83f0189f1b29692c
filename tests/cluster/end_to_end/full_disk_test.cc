// Tests a member whose file system is full, or whose disk quota is exhausted.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/unit/storage/log/mounted_image.h"

namespace keel::test {
namespace {

constexpr char kNoRoomText[] = "etcdserver: mvcc: database space exceeded";

// All of the test's files are on the small disk.
class FullDiskTest : public ClusterTest {
 protected:
  // Fills the disk, as another program might.
  virtual void Fill() = 0;

  // Checks that reads, deletes and compactions work while the disk is full, and that nothing is lost.
  void FillAndFree();

  bool HasReserve() const { return std::filesystem::exists(cluster_->data_dir(0) + "/RESERVE"); }
  const std::string filler_ = dir_.path() + "/filler";
};

void FullDiskTest::FillAndFree() {
  StartCluster(1);
  auto client = Connect();
  const std::string value(20000, 'v');
  const auto put = [&](int i) { return client->kv().Put(absl::StrCat("k", 1000 + i), value).status(); };
  int written = 0;
  for (; written < 500; ++written) ASSERT_TRUE(put(written).ok());
  ASSERT_TRUE(Eventually([&] { return HasReserve(); }));

  Fill();
  absl::Status status;
  for (; status.ok() && written < 5000; ++written) status = put(written);
  EXPECT_EQ(status.message(), kNoRoomText);
  const auto all = client->kv().Get("k", {.prefix = true, .count_only = true});
  ASSERT_TRUE(all.ok()) << all.status();
  EXPECT_GE(all->count, written - 1);
  const auto deleted = client->kv().Delete("k1100", {.range_end = "k1200"});
  ASSERT_TRUE(deleted.ok()) << deleted.status();
  EXPECT_EQ(deleted->deleted, 100);
  const absl::Status compacted = client->kv().Compact(deleted->header.revision, {.physical = true}).status();
  EXPECT_TRUE(compacted.ok()) << compacted;

  // A member that restarts on the full disk must serve reads too.
  cluster_->Kill(0);
  ASSERT_TRUE(cluster_->Start(0).ok());
  absl::StatusOr<RangeResponse> after;
  ASSERT_TRUE(Eventually([&] {
    after = client->kv().Get("k", {.prefix = true, .count_only = true});
    return after.ok();
  }));
  EXPECT_EQ(after->count, all->count - 100);
  EXPECT_TRUE(Eventually([&] { return put(1).message() == kNoRoomText; }));

  ASSERT_EQ(unlink(filler_.c_str()), 0);
  EXPECT_TRUE(Eventually([&] { return put(1).ok(); })) << "nobody disarmed the alarm";
  EXPECT_TRUE(cluster_->Running(0));
}

// Here the member can see that the file system is full.
class FullFileSystemTest : public FullDiskTest {
 protected:
  void SetUp() override {
    if (mount("keel-test", dir_.path().c_str(), "tmpfs", 0, "size=500m") != 0) {
      GTEST_SKIP() << "mounting a small file system needs root";
    }
    is_mounted_ = true;
  }
  void TearDown() override {
    FullDiskTest::TearDown();
    cluster_.reset();
    if (is_mounted_) umount2(dir_.path().c_str(), MNT_DETACH);
  }

  // Grows a filler file until the member has released the disk space that it keeps in reserve.
  void Fill() override {
    ASSERT_TRUE(Eventually([&] { return HasReserve(); }));
    const int fd = open(filler_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ASSERT_GE(fd, 0);
    const std::string bytes(1 << 16, 'x');
    const absl::Time deadline = absl::Now() + absl::Minutes(1);
    while (HasReserve() && absl::Now() < deadline) (void)!write(fd, bytes.data(), bytes.size());
    close(fd);
  }

 private:
  bool is_mounted_ = false;
};

TEST_F(FullFileSystemTest, ReadsDeletesAndCompactionsGoOnAndNothingIsLost) { FillAndFree(); }

TEST_F(FullFileSystemTest, TheAlarmDoesNotOutliveItsCause) {
  StartCluster(1);
  auto client = Connect();
  Fill();
  ASSERT_TRUE(Eventually([&] { return client->kv().Put("a", "v").status().message() == kNoRoomText; }));
  cluster_->Kill(0);
  ASSERT_EQ(unlink(filler_.c_str()), 0);
  ASSERT_TRUE(cluster_->Start(0).ok());
  EXPECT_TRUE(Eventually([&] { return client->kv().Put("a", "v").ok(); })) << "nobody disarmed the alarm";
}

TEST_F(FullFileSystemTest, AMemberMakesRoomForItsStartByItself) {
  StartCluster(1);
  cluster_->Kill(0);
  unlink((cluster_->data_dir(0) + "/RESERVE").c_str());
  const std::string part = cluster_->data_dir(0) + "/state/incoming/snapshot-1-9.part";
  ASSERT_EQ(mkdir(part.c_str(), 0700), 0);
  std::ofstream file(part + "/000007.sst");
  while (file << std::string(1 << 20, 'x')) {
  }
  file.close();
  ASSERT_TRUE(cluster_->Start(0).ok());
  auto client = Connect();
  EXPECT_TRUE(Eventually([&] { return client->kv().Put("a", "v").ok(); }));
}

// Here the file system reports plenty of free space, but its btrfs quota is exhausted.
class UsedUpQuotaTest : public FullDiskTest {
 protected:
  void SetUp() override {
    if (!image_.is_mounted() || !image_.Limit(500)) GTEST_SKIP() << image_.why_not();
  }
  void TearDown() override {
    FullDiskTest::TearDown();
    cluster_.reset();
  }

  void Fill() override {
    std::ofstream file(filler_, std::ios::binary | std::ios::app);
    const std::string bytes(1 << 20, 'x');
    while (file.write(bytes.data(), static_cast<std::streamsize>(bytes.size())).flush()) {
    }
  }

 private:
  MountedImage image_{dir_.path(), 2000, "mkfs.btrfs -q", ""};
};

TEST_F(UsedUpQuotaTest, IsAFullDisk) { FillAndFree(); }

}  // namespace
}  // namespace keel::test
