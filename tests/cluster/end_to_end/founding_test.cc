// Tests that two clusters never mix when members start late, or with lost or restored data directories.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/cluster/end_to_end/member_change_fixture.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;

class FoundingTest : public MemberChangeTest {
 protected:
  // Sets up a cluster on new ports without starting it. Existing data directories are kept.
  void Prepare(int members, std::vector<std::string> flags = {}) {
    flags.insert(flags.end(), {"--heartbeat-interval=30", "--election-timeout=300"});
    auto cluster = tools::LocalCluster::Create(
        {.keeld = KEELD_PATH, .dir = dir_.path(), .members = members, .extra_flags = std::move(flags)});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = std::make_unique<tools::LocalCluster>(*std::move(cluster));
  }
  void Launch(const std::vector<int>& members) {
    for (const int member : members) ASSERT_TRUE(cluster_->Start(member).ok());
  }
  void Serve(const std::vector<int>& members) {
    Launch(members);
    for (const int member : members) ASSERT_TRUE(Healthy(member, absl::Seconds(60)));
  }
  void Wipe(int member) {
    cluster_->Kill(member);
    std::filesystem::remove_all(cluster_->data_dir(member));
  }
  bool Logs(int member, const std::string& text) {
    return Eventually([&] { return absl::StrContains(LogOf(member), text); });
  }
  std::string FoundingOf(int member) {
    const std::string series = "keel_cluster_founding_info{id=\"";
    const std::string page = HttpGet(member, "/metrics").second;
    const size_t at = page.find(series);
    return at == std::string::npos ? "" : page.substr(at + series.size(), 16);
  }
  void Put(int member, const std::string& value) {
    ASSERT_TRUE(Eventually([&] { return Connect(cluster_->endpoint(member))->kv().Put("k", value).ok(); }));
  }
  std::string Get(int member) {
    const auto read = Connect(cluster_->endpoint(member))->kv().Get("k");
    return !read.ok() ? read.status().ToString() : read->kvs.empty() ? "" : read->kvs[0].value;
  }
  static void Keelctl(std::vector<std::string> args, const std::vector<std::string>& more = {}) {
    args.insert(args.begin(), KEELCTL_PATH);
    args.insert(args.end(), more.begin(), more.end());
    const auto result = tools::RunCommand({.argv = args}, absl::Seconds(60));
    ASSERT_TRUE(result.ok()) << result.status();
    ASSERT_EQ(result->exit_code, 0) << result->err;
  }
  // Writes the value, and returns a backup in etcd's format.
  std::string BackupOf(const std::string& value) {
    const std::string file = absl::StrCat(dir_.path(), "/", value);
    Put(0, value);
    Keelctl({"--endpoints=" + cluster_->endpoint(0), "snapshot", "save", file});
    Keelctl({"snapshot", "export-etcd", file, file + ".db"});
    return file + ".db";
  }
  void Import(int member, const std::string& backup) {
    Keelctl({"snapshot", "import-etcd", backup}, RestoreFlags(*cluster_, member));
  }
};

TEST_F(FoundingTest, OneEmptyVolumeForksNoHistory) {
  Prepare(3);
  Serve({0, 1});
  EXPECT_THAT(LogOf(1), ::testing::ContainsRegex("founded the cluster without[^\n]*\"silent\":\"n3\""));
  Put(0, "first");
  const std::string first = FoundingOf(1);
  cluster_->Kill(1);
  Wipe(0);
  cluster_->SetFlags(0, {"--form-empty"});
  Serve({0, 2});
  Put(2, "second");
  const std::string second = FoundingOf(2);
  EXPECT_NE(first, second);

  Launch({1});
  EXPECT_EQ(ExitOf(1), 1);
  EXPECT_THAT(LogOf(1), HasSubstr("founding " + second));
  EXPECT_TRUE(Eventually([&] { return absl::StrContains(LogOf(0) + LogOf(2), "founding " + first); }));
  EXPECT_EQ(Get(2), "second");

  // The refused member has kept its data. With --force-new-cluster it starts a cluster distinct from both earlier ones.
  for (const int member : {0, 2}) Wipe(member);
  cluster_->SetFlags(1, {"--force-new-cluster"});
  Serve({1});
  EXPECT_EQ(Get(1), "first");
  EXPECT_THAT(FoundingOf(1), ::testing::Not(::testing::AnyOf("", first, second)));
}

TEST_F(FoundingTest, EmptyVolumesFoundNoSecondCluster) {
  Prepare(3, {"--initial-cluster-wait-for-all"});
  Serve({0, 1, 2});
  cluster_->Kill(2);
  for (const int member : {0, 1}) {
    Wipe(member);
    std::filesystem::remove(cluster_->log_file(member));
  }
  Launch({0, 1});
  // Wait until member 0 logs that it cannot bootstrap without n3. If a majority were enough, a cluster would exist by
  // now.
  ASSERT_TRUE(Logs(0, "a founding needs 3\",\"silent\":\"n3\""));
  EXPECT_EQ(HttpGet(0, "/livez").first, 200);
  EXPECT_EQ(FoundingOf(0), "");

  Launch({2});
  for (const int member : {0, 1}) {
    EXPECT_EQ(ExitOf(member), 1);
    EXPECT_THAT(LogOf(member), HasSubstr("keelctl member replace"));
  }
  EXPECT_TRUE(cluster_->Running(2));
}

TEST_F(FoundingTest, AMovedMemberOfAnotherBackupIsRefused) {
  Prepare(1);
  Serve({0});
  const std::string older = BackupOf("old");
  const std::string newer = BackupOf("new");
  Wipe(0);
  Prepare(3);
  for (const int member : {0, 1, 2}) Import(member, member == 2 ? older : newer);
  Prepare(3);
  Launch({2});
  Serve({0, 1});
  EXPECT_EQ(ExitOf(2), 1);
  EXPECT_THAT(LogOf(2), HasSubstr("restore all members from the same backup"));
  EXPECT_EQ(Get(0), "new");
}

TEST_F(FoundingTest, TwoRestoresOfOneBackupAreTwoFoundings) {
  Prepare(1);
  Serve({0});
  const std::string backup = BackupOf("saved");
  Wipe(0);
  Prepare(3);
  for (const int member : {0, 1, 2}) Import(member, backup);
  Serve({0, 1});
  Put(0, "later");
  cluster_->Kill(1);
  Wipe(0);
  Import(0, backup);
  Serve({0, 2});
  Launch({1});
  EXPECT_EQ(ExitOf(1), 1);
  EXPECT_THAT(LogOf(1), HasSubstr("two clusters"));
}

// A member that starts late must wait until a quorum has recorded its data directory. A single peer cannot tell whether
// the late member is new, or has voted before and lost its directory.
TEST_F(FoundingTest, ALateMemberTakesPartOnlyAfterACommit) {
  Prepare(3);
  Serve({0, 1});
  cluster_->Kill(0);
  Launch({2});
  ASSERT_TRUE(Logs(2, "has to record this member's data directory"));
  EXPECT_THAT(LogOf(2), testing::Not(HasSubstr("the quorum is lost"))) << "it claims a founding of its own";
  Serve({0});
  ASSERT_TRUE(Healthy(2, absl::Seconds(60)));
  EXPECT_EQ(FoundingOf(2), FoundingOf(0));
  cluster_->Kill(1);
  Put(2, "with the late member's vote");
}

TEST_F(FoundingTest, TheStateRestoresTheFileButAForeignFileIsRefused) {
  Prepare(1);
  Serve({0});
  const std::string id = FoundingOf(0);
  const std::string path = cluster_->data_dir(0) + "/FOUNDING";
  std::string bytes = ReadFile(path);
  bytes.at(12) ^= 1;
  cluster_->Kill(0);
  std::ofstream(path) << bytes;
  Serve({0});
  EXPECT_THAT(LogOf(0), HasSubstr("the record of the founding is damaged"));
  EXPECT_EQ(FoundingOf(0), id);

  bytes = ReadFile(path);
  Wipe(0);
  Serve({0});
  cluster_->Kill(0);
  std::ofstream(path) << bytes;
  Launch({0});
  EXPECT_EQ(ExitOf(0), 1);
  EXPECT_THAT(LogOf(0), HasSubstr("the member belongs to founding " + id));
}

}  // namespace
}  // namespace keel::test
