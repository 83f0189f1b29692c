// Tests that this build opens the data of every released version, and gives the same answers as that version.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/compat/upgrade/operated_cluster.h"
#include "tests/compat/upgrade/released.h"

namespace keel::test {
namespace {

class ReleasedDataTest : public OperatedClusterTest, public ::testing::WithParamInterface<const char*> {
 protected:
  void SetUp() override { Prepare(KEELD_PATH, 1); }

  static std::string Released(const std::string& file) {
    return absl::StrCat(SourcePath("tests/compat/released/"), GetParam(), "/", file);
  }

  // Starts a member on `data_dir` and checks its answers. Does so twice, because the first start may migrate the data.
  void ExpectAnswers(const std::string& data_dir, const std::string& answers) {
    const auto expected = nlohmann::json::parse(Execute({"zstd", "-dc", Released(answers + ".answers.json.zst")}).out);
    cluster_->SetFlags(0, {"--name=solo", "--data-dir=" + data_dir, "--initial-cluster-state=existing",
                           "--initial-cluster=solo=" + cluster_->peer_url(0)});
    for (const int signal : {SIGKILL, SIGTERM}) {
      ASSERT_NO_FATAL_FAILURE(Start(0));
      const auto all = nlohmann::json::parse(KeelctlOk({"get", "--prefix", "", "-w=json", "--base64"}));
      EXPECT_EQ(all.at("kvs"), expected.at("kvs"));
      EXPECT_EQ(all.at("count"), expected.at("count"));
      EXPECT_EQ(all.at("header").at("revision"), expected.at("revision"));
      std::string history;
      for (const char* key : {"hist/a", "hist/b", "hist/c"}) history += KeelctlOk({"history", key});
      EXPECT_EQ(history, ReadFile(Released(answers + ".history")));
      for (const nlohmann::json& pair : expected.at("kvs")) {
        if (!pair.contains("lease")) continue;
        const std::string lease = absl::StrCat(absl::Hex(pair.at("lease").get<int64_t>()));
        EXPECT_THAT(KeelctlOk({"lease", "timetolive", lease}), ::testing::HasSubstr("TTL(100000000s)"));
      }
      Stop(0, signal);
    }
  }
};

TEST_P(ReleasedDataTest, DataDirectoriesOpenWhole) {
  ASSERT_EQ(Execute({"tar", "-C", dir_.path(), "-xf", Released("dirs.tar.zst")}).exit_code, 0);
  for (const std::string name : {"killed", "stopped"}) {
    SCOPED_TRACE(name);
    ExpectAnswers(dir_.path() + "/" + name, name);
  }
}

TEST_P(ReleasedDataTest, TheBackupIsRestoredWhole) {
  const std::string backup = dir_.path() + "/backup";
  const std::string restored = dir_.path() + "/restored";
  ASSERT_EQ(Execute({"zstd", "-dqo", backup, Released("backup.zst")}).exit_code, 0);
  KeelctlOk({"snapshot", "restore", backup, "--name=solo", "--data-dir=" + restored,
             "--initial-cluster=solo=" + cluster_->peer_url(0),
             "--initial-advertise-peer-urls=" + cluster_->peer_url(0)});
  ExpectAnswers(restored, "stopped");
}

class ReleasedSecuredDataTest : public ReleasedDataTest {
 protected:
  void SetUp() override {
    ReleasedDataTest::SetUp();
    ASSERT_EQ(Execute({"tar", "-C", dir_.path(), "-xf", Released("secured.tar.zst")}).exit_code, 0);
  }

  void ExpectUsersAndNamespaces(const std::string& data_dir) {
    cluster_->SetFlags(0, {"--name=solo", "--data-dir=" + data_dir, "--initial-cluster-state=existing",
                           "--initial-cluster=solo=" + cluster_->peer_url(0)});
    ASSERT_TRUE(cluster_->Start(0).ok());
    ASSERT_TRUE(Healthy(0, absl::Seconds(60)));
    const std::string root = "--user=root:root-secret";
    EXPECT_EQ(nlohmann::json::parse(KeelctlOk({root, "get", "--prefix", "", "-w=json", "--base64"})).at("kvs"),
              nlohmann::json::parse(Execute({"zstd", "-dc", Released("secured.answers.json.zst")}).out).at("kvs"));
    EXPECT_THAT(KeelctlOk({root, "namespace", "list"}), ::testing::HasSubstr("app/"));
    KeelctlOk({"--user=app:app-secret", "put", "app/new", "1"});
    EXPECT_THAT(
        Execute({KEELCTL_PATH, "--endpoints=" + cluster_->endpoint(0), "--user=app:app-secret", "get", "other"}).err,
        ::testing::HasSubstr("permission denied"));
  }
};

TEST_P(ReleasedSecuredDataTest, UsersAndNamespacesHold) { ExpectUsersAndNamespaces(dir_ / "secured"); }

TEST_P(ReleasedSecuredDataTest, TheArchiveIsRestoredWhole) {
  KeelctlOk({"restore", "--from=" + dir_ / "archive", "--name=solo", "--data-dir=" + dir_ / "restored",
             "--initial-cluster=solo=" + cluster_->peer_url(0),
             "--initial-advertise-peer-urls=" + cluster_->peer_url(0)});
  ExpectUsersAndNamespaces(dir_ / "restored");
}

INSTANTIATE_TEST_SUITE_P(Of, ReleasedDataTest, ::testing::ValuesIn(kReleasesWithData),
                         [](const auto& of) { return std::string(of.param); });
// The first release had neither users nor an archive.
INSTANTIATE_TEST_SUITE_P(Of, ReleasedSecuredDataTest,
                         ::testing::ValuesIn(std::begin(kReleasesWithData) + 1, std::end(kReleasesWithData)),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace keel::test
