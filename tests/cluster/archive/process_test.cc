// Tests archiving with the real keeld and keelctl, and the machine's clocks.

#include <gmock/gmock.h>
#include <signal.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "absl/strings/match.h"
#include "base/random.h"
#include "server/upkeep/archive/format.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/cluster/end_to_end/writers.h"
#include "tests/support/seed.h"
#include "tests/unit/storage/log/mounted_image.h"
#include "tools/local_cluster/metric.h"

namespace keel::test {
namespace {

namespace fs = std::filesystem;

using ::testing::HasSubstr;

class ArchivingClusterTest : public ClusterTest {
 protected:
  static tools::CommandResult Keelctl(std::vector<std::string> args) {
    args.insert(args.begin(), KEELCTL_PATH);
    const auto result = tools::RunCommand({.argv = args}, absl::Seconds(120));
    EXPECT_TRUE(result.ok()) << result.status();
    return result.value_or(tools::CommandResult());
  }

  void StartArchiving(int members, const std::string& destination, std::vector<std::string> flags = {}) {
    flags.insert(flags.end(), {destination, "--archive-interval=200ms"});
    StartCluster(members, std::move(flags));
  }
  double Metric(int member, const char* name) {
    return tools::ReadMetric(cluster_->endpoint(member), name).value_or(-1);
  }
  // Waits until every running member has applied and archived all that is committed.
  void AwaitArchived() {
    for (int i = 0; i < cluster_->size(); ++i) {
      if (!cluster_->Running(i)) continue;
      ASSERT_TRUE(Healthy(i, absl::Seconds(60)));
      ASSERT_TRUE(Eventually([&] { return Metric(i, "keel_archive_lag_seconds") == 0; }));
    }
  }
  void KillAll() {
    for (int i = 0; i < cluster_->size(); ++i) cluster_->Kill(i);
  }

  // Replaces the data directories of the stopped cluster, and starts it with the flags that it had.
  void RestoreAndStart(const std::vector<std::string>& target) {
    for (int i = 0; i < cluster_->size(); ++i) {
      fs::remove_all(cluster_->data_dir(i));
      std::vector<std::string> args = {"restore", "--from", archive_};
      args.insert(args.end(), target.begin(), target.end());
      for (const std::string& flag : cluster_->Flags(i)) {
        const bool describes_member = flag.starts_with("--name") || flag.starts_with("--data-dir") ||
                                      (flag.starts_with("--initial-") && !flag.starts_with("--initial-cluster-state"));
        if (describes_member) args.push_back(flag);
      }
      const tools::CommandResult restored = Keelctl(args);
      ASSERT_EQ(restored.exit_code, 0) << restored.err;
    }
    ASSERT_TRUE(cluster_->StartAll().ok());
    WaitHealthy();
  }

  nlohmann::json Histories() {
    const tools::CommandResult status = Keelctl({"archive", "status", archive_, "-w", "json"});
    EXPECT_EQ(status.exit_code, 0) << status.out << status.err;
    return nlohmann::json::parse(status.out)["histories"];
  }

  const std::string archive_ = dir_.path() + "/archive";
};

TEST_F(ArchivingClusterTest, IsRestoredToTheSecondBeforeAMistakenDelete) {
  StartArchiving(3, "--archive-dir=" + archive_);
  AwaitArchived();
  auto client = Connect();
  const auto lease = client->leases().Grant(absl::Seconds(600));
  ASSERT_TRUE(lease.ok()) << lease.status();
  ASSERT_TRUE(client->kv().Put("leased", "v", {.lease = lease->id}).ok());
  ASSERT_TRUE(client->auth().AddRole("reader").ok());
  Writers writers(*client, 4);
  ASSERT_TRUE(writers.AwaitMore(300));
  writers.Stop();
  AwaitArchived();
  const absl::Time second = absl::FromUnixSeconds(absl::ToUnixSeconds(absl::Now()) + 1);
  ASSERT_TRUE(Eventually([&] { return absl::Now() > second + absl::Milliseconds(50); }));
  const auto deleted = client->kv().Delete("", {.from_key = true});
  ASSERT_TRUE(deleted.ok()) << deleted.status();
  ASSERT_TRUE(client->kv().Put("later", "v").ok());
  ASSERT_TRUE(client->kv().Compact(deleted->header.revision + 1).ok());
  AwaitArchived();
  EXPECT_THAT(Keelctl({"--endpoints=" + cluster_->endpoints(), "doctor"}).out, HasSubstr("archive"));
  for (int i = 0; i < cluster_->size(); ++i) EXPECT_EQ(Metric(i, "keel_archive_failures_total"), 0);
  KillAll();
  const std::string history = Histories().at(0)["id"];

  // Restore twice.
  // The second restore needs --history, because the first restored cluster has written to the same archive.
  for (const std::vector<std::string>& target :
       {std::vector<std::string>{"--to-time", server::archive::TimeText(second)},
        std::vector<std::string>{"--to-before-delete", "leased", "--history", history}}) {
    RestoreAndStart(target);
    client = Connect();
    ExpectAllPresent(*client, writers.acknowledged());
    const auto leased = client->kv().Get("leased");
    ASSERT_TRUE(leased.ok()) << leased.status();
    EXPECT_EQ(leased->header.revision, deleted->header.revision - 1);
    EXPECT_EQ(leased->kvs.at(0).lease, lease->id);
    EXPECT_TRUE(client->auth().GetRole("reader").ok());
    ASSERT_TRUE(client->kv().Put("new", "v").ok());
    ExpectSameState(*client);
    AwaitArchived();
    KillAll();
  }
  EXPECT_EQ(Histories().size(), 3u);
}

TEST_F(ArchivingClusterTest, LosesNothingWhenTheMemberAndItsCommandAreKilled) {
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(seed);
  Random random(seed);
  fs::create_directory(archive_);
  // Every third run of the archive command kills itself after copying only the first 100 bytes.
  StartArchiving(
      1,
      "--archive-command=echo >> ../calls; head -c 100 %p > ../archive/.$$; "
      "test $(($(wc -l < ../calls) %% 3)) != 0 || kill -9 $$; cp %p ../archive/.$$ && mv ../archive/.$$ ../archive/%f");
  AwaitArchived();
  auto client = Connect();
  Writers writers(*client, 2);
  for (int round = 0; round < 6; ++round) {
    ASSERT_TRUE(writers.AwaitMore(1 + random.Below(400)));
    cluster_->Kill(0);
    ASSERT_TRUE(cluster_->Start(0).ok());
  }
  ASSERT_TRUE(Eventually([&] { return Metric(0, "keel_archive_failures_total") > 0; }));
  writers.Stop();
  AwaitArchived();
  KillAll();
  EXPECT_EQ(Histories().at(0)["windows"].at(0)["from"]["revision"], 1);
  RestoreAndStart({});
  ExpectAllPresent(*Connect(), writers.acknowledged());
}

TEST_F(ArchivingClusterTest, AHangingCommandRaisesTheAlarmButHoldsUpNeitherWritesNorAStop) {
  fs::create_directory(archive_);
  std::ofstream(dir_.path() + "/hang") << "";
  StartArchiving(
      1, "--archive-command=test ! -e ../hang || sleep 1000; cp %p ../archive/.f && mv ../archive/.f ../archive/%f");
  auto client = Connect();
  ASSERT_TRUE(client->kv().Put("k", "v").ok());
  WaitFor("n1.log", "the archive lags behind");
  const tools::CommandResult doctor = Keelctl({"--endpoints=" + cluster_->endpoints(), "doctor"});
  EXPECT_THAT(doctor.out, HasSubstr("has not archived the changes of the last"));
  EXPECT_EQ(Metric(0, "keel_archive_last_base_timestamp_seconds"), 0);
  EXPECT_EQ(HttpGet(0, "/health").first, 200);
  EXPECT_EQ(EtcdctlOk({"alarm", "list"}), "");
  ASSERT_TRUE(client->kv().Put("k", "last").ok());
  cluster_->Signal(0, SIGTERM);
  ASSERT_EQ(cluster_->process(0).Wait(absl::Seconds(60)), 128 + SIGTERM);

  cluster_->SetFlags(0, {"--archive-command-timeout=2s"});
  ASSERT_TRUE(cluster_->Start(0).ok());
  WaitFor("n1.log", "the archive command was killed after 2s");
  fs::remove(dir_.path() + "/hang");
  AwaitArchived();
  EXPECT_TRUE(Eventually([&] { return Metric(0, "keel_archive_last_base_timestamp_seconds") > 1e9; }));
  KillAll();
  RestoreAndStart({});
  EXPECT_EQ(EtcdctlOk({"get", "k"}), "k\nlast\n");
}

TEST_F(ArchivingClusterTest, CatchesUpAfterTheArchiveDiskWasFull) {
  fs::create_directory(archive_);
  const MountedImage disk(archive_, 8, "mkfs.ext4 -q -m 0", "");
  if (!disk.is_mounted()) GTEST_SKIP() << disk.why_not();
  StartArchiving(1, "--archive-dir=" + archive_);
  AwaitArchived();
  auto client = Connect();
  Writers writers(*client, 1);
  // The file system may release reserved blocks after it has refused a write, so one filling is not enough.
  ASSERT_TRUE(Eventually([&] {
    std::ofstream(archive_ + "/.filler", std::ios::app) << std::string(8 << 20, 'x');
    return absl::StrContains(Read("n1.log"), "No space left on device");
  }));
  ASSERT_TRUE(writers.AwaitMore(100));
  writers.Stop();
  EXPECT_GT(Metric(0, "keel_archive_failures_total"), 0);
  fs::remove(archive_ + "/.filler");
  AwaitArchived();
  KillAll();
  EXPECT_EQ(Histories().at(0)["bases"], 1);
  RestoreAndStart({});
  ExpectAllPresent(*Connect(), writers.acknowledged());
  KillAll();
}

}  // namespace
}  // namespace keel::test
