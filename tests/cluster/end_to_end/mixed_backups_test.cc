// Members of one cluster whose data directories were made out of different backups.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"

namespace keel::test {
namespace {

class MixedBackupsTest : public ClusterTest {
 protected:
  void Keelctl(std::vector<std::string> args) {
    args.insert(args.begin(), KEELCTL_PATH);
    const auto result = tools::RunCommand({.argv = args}, absl::Seconds(60));
    ASSERT_TRUE(result.ok()) << result.status();
    ASSERT_EQ(result->exit_code, 0) << result->err;
  }
  std::string File(const std::string& name) const { return absl::StrCat(dir_.path(), "/", name); }
};

// The members share a cluster id but have different states. They must detect this, because Raft alone would not.
TEST_F(MixedBackupsTest, TheMemberThatDiffersFromAMajorityEndsAndSaysWhy) {
  StartCluster(1);
  {
    const auto client = Connect();
    ASSERT_TRUE(client->kv().Put("k", "old").ok());
    Keelctl({"--endpoints=" + cluster_->endpoint(0), "snapshot", "save", File("monday")});
    ASSERT_TRUE(client->kv().Put("k", "new").ok());
    Keelctl({"--endpoints=" + cluster_->endpoint(0), "snapshot", "save", File("tuesday")});
  }
  cluster_.reset();

  const std::string dir = File("restored");
  std::filesystem::create_directory(dir);
  auto cluster = tools::LocalCluster::Create({.keeld = KEELD_PATH, .dir = dir, .members = 3});
  ASSERT_TRUE(cluster.ok()) << cluster.status();
  for (int i = 0; i < 3; ++i) {
    std::vector<std::string> args = {"snapshot", "restore", File(i == 0 ? "monday" : "tuesday")};
    for (const std::string& flag : cluster->Flags(i)) {
      for (const char* wanted : {"--name=", "--data-dir=", "--initial-cluster=", "--initial-advertise-peer-urls="}) {
        if (flag.starts_with(wanted)) args.push_back(flag);
      }
    }
    Keelctl(args);
  }
  cluster_ = std::make_unique<tools::LocalCluster>(*std::move(cluster));
  ASSERT_TRUE(cluster_->StartAll().ok());
  const absl::Time deadline = absl::Now() + absl::Seconds(60);
  while (cluster_->Running(0) && absl::Now() < deadline) absl::SleepFor(absl::Milliseconds(5));
  ASSERT_FALSE(cluster_->Running(0)) << "it takes part with another state";
  EXPECT_THAT(cluster_->LogTails(), testing::HasSubstr("restore all members from the same backup"));

  for (const int member : {1, 2}) {
    ASSERT_TRUE(Healthy(member, absl::Seconds(60)));
    const auto value = Connect(cluster_->endpoint(member))->kv().Get("k");
    ASSERT_TRUE(value.ok()) << value.status();
    ASSERT_EQ(value->kvs.size(), 1u);
    EXPECT_EQ(value->kvs[0].value, "new");
  }
}

}  // namespace
}  // namespace keel::test
