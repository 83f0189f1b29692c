// Tests the cluster version during an upgrade from the released version 0.1, and a downgrade to it.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/version.h"
#include "tests/compat/upgrade/operated_cluster.h"
#include "tests/compat/upgrade/released.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;

class DowngradeTest : public OperatedClusterTest {
 protected:
  static constexpr int kSize = 3;

  void SetUp() override {
    if (ReleasedDir().empty()) GTEST_SKIP() << "there are no released programs: see tests/compat/upgrade/released.h";
    const auto old = UnpackKeeld("e040515", dir_.path());
    ASSERT_TRUE(old.ok()) << old.status();
    old_ = *old;
    if (const auto ran = Execute({old_, "--version"}); ran.exit_code == 127) {
      GTEST_SKIP() << "built for another system: " << ran.err;
    }
  }

  void Begin(const std::string& keeld) {
    Prepare(keeld, kSize, {"--downgrade-check-time=100ms", "--compact-hash-check-time=200ms", "--bcrypt-cost=4"});
    ASSERT_TRUE(cluster_->StartAll().ok());
    for (int i = 0; i < kSize; ++i) AwaitAnnouncement(i, 0);
  }

  void AwaitAnnouncement(int member, size_t log_from) {
    ASSERT_TRUE(
        Eventually([&] { return LogOf(member).find("published local member", log_from) != std::string::npos; }));
  }

  void Replace(int member, const std::string& keeld, int signal = SIGTERM) {
    Stop(member, signal);
    Restart(member, keeld);
  }

  // Starts `member` with the program `keeld`, and waits until all running members have applied its version
  // announcement.
  void Restart(int member, const std::string& keeld) {
    const size_t log_before = LogOf(member).size();
    cluster_->SetProgram(member, keeld);
    ASSERT_TRUE(cluster_->Start(member).ok());
    AwaitAnnouncement(member, log_before);
    WaitHealthy();
  }

  // Returns the `upgrade status` of member `asked`: the cluster version, then "; VERSION STATE" for each member.
  std::string Versions(int asked) {
    const auto status =
        nlohmann::json::parse(KeelctlOk({"--endpoints=" + cluster_->endpoint(asked), "upgrade", "status", "-w=json"}));
    std::string text = status.at("cluster_version");
    for (int i = 0; i < kSize; ++i) {
      for (const nlohmann::json& member : status.at("members")) {
        if (member.at("name") != cluster_->name(i)) continue;
        const std::string version = member.at("version");
        absl::StrAppend(&text, "; ", version == kVersion ? "new" : version, " ", member.at("state").get<std::string>());
      }
    }
    return text;
  }

  void ExpectRefused(std::vector<std::string> args, const std::string& why) {
    const tools::CommandResult result = Keelctl(std::move(args));
    EXPECT_EQ(result.exit_code, 1);
    EXPECT_THAT(result.err, HasSubstr(why));
  }

  std::string old_;
};

TEST_F(DowngradeTest, FeaturesComeWithTheUpgradeOfTheLastMember) {
  ASSERT_NO_FATAL_FAILURE(Begin(old_));
  ExpectRefused({"upgrade", "status"}, "no endpoint runs Keel 0.2");
  Replace(2, KEELD_PATH);
  EXPECT_EQ(Versions(2), "0.1; 0.1 to be upgraded; 0.1 to be upgraded; new up to date");
  EXPECT_THAT(KeelctlOk({"upgrade", "status"}), HasSubstr("Held back until cluster version 0.2: users and roles"));
  ExpectRefused({"--endpoints=" + cluster_->endpoint(2), "namespace", "set", "/a/"},
                "namespaces need version 0.2 on every member");
  ExpectRefused({"--endpoints=" + cluster_->endpoint(0), "namespace", "list"}, "need Keel 0.2");
  Replace(1, KEELD_PATH);
  Replace(0, KEELD_PATH);
  EXPECT_EQ(Versions(0), "0.4; new up to date; new up to date; new up to date");

  // n1 must know n3's version, although n1 still ran 0.1 when n3 announced that version.
  // Pause n3, so that the answer can only come from n1.
  EXPECT_TRUE(Eventually([&] {
    cluster_->Signal(2, SIGSTOP);
    const std::string versions = Versions(0);
    cluster_->Signal(2, SIGCONT);
    WaitHealthy();
    return versions == "0.4; new up to date; new up to date; 0.4 does not answer";
  }));
  Stop(2);
  KeelctlOk({"--endpoints=" + cluster_->endpoint(0), "role", "add", "app"});
}

TEST_F(DowngradeTest, AClusterThatHadUsersGoesBackAndUpAgain) {
  ASSERT_NO_FATAL_FAILURE(Begin(KEELD_PATH));
  KeelctlOk({"put", "kept", "yes"});
  KeelctlOk({"user", "add", "ann:secret"});
  ExpectRefused({"downgrade", "validate", "0.1"}, "delete all users and roles");
  ExpectRefused({"downgrade", "enable", "0.1"}, "delete all users and roles");
  KeelctlOk({"user", "delete", "ann"});
  KeelctlOk({"namespace", "set", "kept", "--max-keys=1"});
  ExpectRefused({"downgrade", "enable", "0.1"}, "remove all namespaces");
  KeelctlOk({"namespace", "remove", "kept"});
  ExpectRefused({"downgrade", "enable", "0.4"}, "invalid downgrade target version");
  EXPECT_EQ(KeelctlOk({"downgrade", "validate", "0.1"}), "Downgrade validate success, cluster version 0.4\n");
  EXPECT_EQ(Versions(0), "0.4; new up to date; new up to date; new up to date");

  KeelctlOk({"downgrade", "enable", "0.1"});
  WaitHealthy();
  EXPECT_EQ(Versions(0), "0.1; new ready to be downgraded; new ready to be downgraded; new ready to be downgraded");
  EXPECT_THAT(KeelctlOk({"endpoint", "status", "-w=json"}), HasSubstr(R"("enabled":true,"targetVersion":"0.1.0")"));
  ExpectRefused({"downgrade", "enable", "0.1"}, "downgrade job in progress");
  ExpectRefused({"role", "add", "app"}, "a downgrade to 0.1 is enabled");
  ExpectRefused({"namespace", "set", "/a/"}, "a downgrade to 0.1 is enabled");

  // Version 0.1 cannot replay auth entries, so none may be left to replay, even after kill -9.
  Replace(0, old_, SIGKILL);
  EXPECT_EQ(Versions(1), "0.1; 0.1 downgraded; new ready to be downgraded; new ready to be downgraded");
  ExpectRefused({"downgrade", "cancel"}, "member n1 runs version 0.1 already");
  Replace(1, old_);
  Replace(2, old_);
  EXPECT_EQ(KeelctlOk({"get", "kept"}), "kept\nyes\n");

  for (int i = 0; i < kSize; ++i) Replace(i, KEELD_PATH);
  for (int i = 0; i < kSize; ++i) EXPECT_EQ(Versions(i), "0.4; new up to date; new up to date; new up to date");
  KeelctlOk({"role", "add", "app"});
  ExpectSameState(*Connect());
  EXPECT_EQ(KeelctlOk({"alarm", "list"}), "");
  Stop(0);
  cluster_->SetProgram(0, old_);
  ASSERT_TRUE(cluster_->Start(0).ok());
  EXPECT_EQ(ExitOf(0), 1);
  EXPECT_THAT(LogOf(0), HasSubstr("has format 3"));
}

TEST_F(DowngradeTest, UsersAndNamespacesStayOnTheWayToTheSecondRelease) {
  const auto previous = UnpackKeeld("a74aae2", dir_.path());
  ASSERT_TRUE(previous.ok()) << previous.status();
  ASSERT_NO_FATAL_FAILURE(Begin(KEELD_PATH));
  KeelctlOk({"user", "add", "ann:secret"});
  KeelctlOk({"namespace", "set", "/a/", "--max-keys=1"});
  KeelctlOk({"downgrade", "enable", "0.2"});
  KeelctlOk({"role", "add", "app"});
  WaitHealthy();
  EXPECT_EQ(Versions(0), "0.2; new ready to be downgraded; new ready to be downgraded; new ready to be downgraded");
  for (int i = 0; i < kSize; ++i) {
    Replace(i, *previous, SIGKILL);
    KeelctlOk({"put", "/a/k", "v"});
    ExpectSameState(*Connect());
  }
  EXPECT_EQ(Versions(0), "0.2; 0.2.0 up to date; 0.2.0 up to date; 0.2.0 up to date");
  EXPECT_EQ(KeelctlOk({"user", "list"}), "ann\n");
  EXPECT_EQ(KeelctlOk({"alarm", "list"}), "");
}

TEST_F(DowngradeTest, EveryReleaseReadsCompressedTables) {
  const auto previous = UnpackKeeld("a74aae2", dir_.path());
  ASSERT_TRUE(previous.ok()) << previous.status();
  ASSERT_NO_FATAL_FAILURE(Begin(KEELD_PATH));
  const auto client = Connect();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(client->kv().Put(absl::StrCat("k", i), std::string(5000 + i, 'v')).ok());
  const std::string pairs = KeelctlOk({"get", "--prefix", "k"});
  KeelctlOk({"downgrade", "enable", "0.1"});  // This flushes.
  WaitHealthy();
  const auto status = nlohmann::json::parse(KeelctlOk({"endpoint", "status", "-w=json"})).at(0).at("Status");
  EXPECT_GE(status.at("dbSize"), status.at("dbSizeInUse"));
  Replace(0, old_);
  Replace(1, *previous);
  for (const int i : {0, 1}) {
    const std::string at = "--endpoints=" + cluster_->endpoint(i);
    EXPECT_TRUE(KeelctlOk({at, "get", "--prefix", "k"}) == pairs);
    const auto old_status = nlohmann::json::parse(KeelctlOk({at, "endpoint", "status", "-w=json"})).at(0).at("Status");
    EXPECT_LT(old_status.at("dbSize"), pairs.size() / 4) << "the tables were not compressed";
  }
}

TEST_F(DowngradeTest, ADowngradeSurvivesRestartsUntilItIsCancelled) {
  ASSERT_NO_FATAL_FAILURE(Begin(KEELD_PATH));
  KeelctlOk({"downgrade", "enable", "0.1"});
  Replace(0, old_);
  Replace(0, KEELD_PATH);
  Replace(1, KEELD_PATH);
  EXPECT_THAT(KeelctlOk({"upgrade", "status"}), HasSubstr("Cluster version: 0.1 (a downgrade is enabled)"));
  EXPECT_EQ(KeelctlOk({"downgrade", "cancel"}), "Downgrade cancel success, cluster version 0.4\n");
  WaitHealthy();
  for (int i = 0; i < kSize; ++i) EXPECT_EQ(Versions(i), "0.4; new up to date; new up to date; new up to date");
  KeelctlOk({"role", "add", "app"});
}

}  // namespace
}  // namespace keel::test
