// Members whose data directory has parts on other disks.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mount.h>

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"

namespace keel::test {
namespace {

namespace fs = std::filesystem;

// Puts a member's state directory on its own file system, and replaces its log directory by a symlink.
class ScatteredTest : public ClusterTest {
 protected:
  void TearDown() override {
    ClusterTest::TearDown();
    cluster_.reset();
    for (const std::string& path : mounted_) umount2(path.c_str(), MNT_DETACH);
  }

  // Mounts a new file system at `path` and moves the directory's content onto it.
  bool MoveToItsOwnFileSystem(const std::string& path) {
    const std::string old = path + ".old";
    fs::rename(path, old);
    fs::create_directory(path);
    if (mount("keel-test", path.c_str(), "tmpfs", 0, "size=1g") != 0) return false;
    mounted_.push_back(path);
    fs::copy(old, path, fs::copy_options::recursive);
    fs::remove_all(old);
    fs::create_directory(path + "/lost+found");  // An ext4 file system has this directory.
    return true;
  }

 private:
  std::vector<std::string> mounted_;
};

TEST_F(ScatteredTest, SnapshotsAreInstalledWhereTheStateIs) {
  StartCluster(3, {"--snapshot-catchup-entries=10"});
  auto client = Connect();
  const int follower = (Leader() + 1) % 3;
  cluster_->Signal(follower, SIGTERM);
  ASSERT_TRUE(cluster_->process(follower).Wait(absl::Seconds(30)).has_value());
  const std::string data = cluster_->data_dir(follower);
  if (!MoveToItsOwnFileSystem(data + "/state")) GTEST_SKIP() << "mounting a file system needs root";
  fs::rename(data + "/log", dir_.path() + "/log-elsewhere");
  fs::create_directory_symlink(dir_.path() + "/log-elsewhere", data + "/log");

  // Write more than the state store buffers in memory, so that it flushes and the log is truncated.
  const std::string value(200u << 10, 'x');
  for (int i = 0; i < 250; ++i) {
    const auto put = client->kv().Put(absl::StrCat("big/", i), value);
    ASSERT_TRUE(put.ok()) << put.status();
  }
  ASSERT_TRUE(cluster_->Start(follower).ok());
  WaitHealthy();
  ExpectEqualHashes();
  EXPECT_THAT(cluster_->LogTails(1 << 20), ::testing::HasSubstr("installed a snapshot"));
  EXPECT_TRUE(fs::exists(data + "/state/lost+found"));
  EXPECT_TRUE(fs::is_symlink(data + "/log"));
}

TEST_F(ScatteredTest, ABackupIsRestoredWhereTheStateIs) {
  StartCluster(1);
  ASSERT_TRUE(Connect()->kv().Put("k", "kept").ok());
  const auto keelctl = [](std::vector<std::string> args) {
    args.insert(args.begin(), KEELCTL_PATH);
    const auto result = tools::RunCommand({.argv = args}, absl::Seconds(60));
    ASSERT_TRUE(result.ok()) << result.status();
    ASSERT_EQ(result->exit_code, 0) << result->err;
  };
  const std::string backup = dir_.path() + "/backup";
  keelctl({"--endpoints=" + cluster_->endpoint(0), "snapshot", "save", backup});
  cluster_->Kill(0);
  const std::string data = cluster_->data_dir(0);
  fs::remove_all(data);
  fs::create_directories(data + "/state");
  if (!MoveToItsOwnFileSystem(data + "/state")) GTEST_SKIP() << "mounting a file system needs root";
  std::vector<std::string> restore = {"snapshot", "restore", backup};
  for (const std::string& flag : cluster_->Flags(0)) {
    for (const char* wanted : {"--name=", "--data-dir=", "--initial-cluster=", "--initial-advertise-peer-urls="}) {
      if (flag.starts_with(wanted)) restore.push_back(flag);
    }
  }
  keelctl(restore);
  EXPECT_FALSE(fs::exists(data + "/.restoring"));
  EXPECT_FALSE(fs::exists(data + "/state/incoming/restored"));
  ASSERT_TRUE(cluster_->Start(0).ok());
  WaitHealthy();
  const auto kept = Connect()->kv().Get("k");
  ASSERT_TRUE(kept.ok()) << kept.status();
  ASSERT_EQ(kept->kvs.size(), 1u);
  EXPECT_EQ(kept->kvs[0].value, "kept");
}

}  // namespace
}  // namespace keel::test
