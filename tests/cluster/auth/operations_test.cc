// Users and roles through the life of a cluster: restarts, snapshots, backups, upgrades.

#include <fcntl.h>
#include <unistd.h>

#include <fstream>
#include <nlohmann/json.hpp>

#include "absl/strings/match.h"
#include "tests/cluster/auth/auth_fixture.h"
#include "tests/compat/upgrade/released.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class AuthOperationsTest : public AuthTest {
 protected:
  void ExpectTheSameRights(int member = 0) {
    const std::string token = LogIn("ann", member);
    EXPECT_EQ(Try(token, "Put", "key:'a/1'", member), kAllowed);
    EXPECT_EQ(Try(token, "Range", "key:'b' serializable:true", member), kDenied);
    EXPECT_EQ(Try("", "Range", "key:'a/1'", member), kNoUser);
    EXPECT_THAT(Admin("AuthStatus", "", member), HasSubstr("enabled: true authRevision: 7"));
  }
  void Prepare(const std::string& server, int members) {
    cluster_ =
        std::make_unique<tools::LocalCluster>(NewCluster({.keeld = server, .dir = dir_.path(), .members = members}));
  }
};

// Returns all writable memory of a process, as a core dump would hold it, or an empty string if it cannot be read.
std::string MemoryOf(pid_t pid) {
  std::ifstream maps(absl::StrCat("/proc/", pid, "/maps"));
  const int fd = open(absl::StrCat("/proc/", pid, "/mem").c_str(), O_RDONLY);
  std::string memory;
  std::string page(4096, '\0');
  const std::string zeros = page;
  for (std::string line; std::getline(maps, line);) {
    const uint64_t begin = std::stoull(line, nullptr, 16);
    const uint64_t end = std::stoull(line.substr(line.find('-') + 1), nullptr, 16);
    // Skip mappings that are not writable, and those over 4 GiB, which belong to a sanitizer.
    if (!absl::StrContains(line, " rw") || end - begin > uint64_t{1} << 32) continue;
    for (uint64_t at = begin; at < end; at += page.size()) {
      if (pread(fd, page.data(), page.size(), static_cast<off_t>(at)) > 0 && page != zeros) memory += page;
    }
  }
  close(fd);
  return memory;
}

TEST_F(AuthOperationsTest, S6_B111_NoPasswordOrTokenIsKept) {
  Begin(1, {"--log-level=debug", "--audit-log=" + dir_.path() + "/audit", "--audit-reads"});
  const std::string password = "correct-horse-battery-staple";
  Admin("UserAdd", "name:'bob' password:'" + password + "1'");
  Admin("UserChangePassword", "name:'bob' password:'" + password + "'");
  Admin("Authenticate", "name:'bob' password:'" + password + "'");
  EXPECT_EQ(Try("", "Authenticate", "name:'ann' password:'" + password + "'"), kBadLogin);
  EXPECT_EQ(Try("", "Authenticate", "name:'ann-secret'"), kBadLogin);
  EXPECT_EQ(Try(ann_, "Put", "key:'a/1' value:'a-value-to-find'"), kAllowed);
  const pid_t pid = cluster_->process(0).pid();
  if (geteuid() == 0) {
    EXPECT_TRUE(absl::StrContains(MemoryOf(pid), "a-value-to-find"));
    EXPECT_TRUE(Eventually([&] { return !absl::StrContains(MemoryOf(pid), password); }));
  } else {
    EXPECT_EQ(MemoryOf(pid).size(), 0u);
  }
  std::string written = HttpGet(0, "/debug/vars").second + HttpGet(0, "/metrics").second;
  Stop();
  for (const auto& entry : std::filesystem::recursive_directory_iterator(dir_.path())) {
    if (entry.is_regular_file()) written += ReadFile(entry.path()).substr(0, 1 << 20);
  }
  EXPECT_TRUE(absl::StrContains(written, "a-value-to-find"));
  for (const std::string& secret : {password, std::string("-secret"), ann_, root_})
    EXPECT_FALSE(absl::StrContains(written, secret)) << secret;
}

TEST_F(AuthOperationsTest, S12_B108_RightsSurviveRestartsAndRestores) {
  Begin();
  cluster_->Kill(0);
  Start();
  ExpectTheSameRights();
  Stop();
  cluster_->SetFlags(0, {"--force-new-cluster"});
  Start();
  ExpectTheSameRights();
  EXPECT_EQ(Try(ann_, "Put", "key:'a/1'"), kAllowed);

  const std::string backup = dir_.path() + "/backup";
  ASSERT_EQ(Keelctl({"--user=root:root-secret", "snapshot", "save", backup}).exit_code, 0);
  Stop();
  Restore("restore", backup);
  cluster_->SetFlags(0, {});
  Start();
  ExpectTheSameRights();
  EXPECT_EQ(Try(ann_, "Put", "key:'a/1'"), kBadToken) << "of another cluster";
}

TEST_F(AuthOperationsTest, S12_S16_AMemberJoinsThroughAFollower) {
  Begin(3, {"--strict-reconfig-check=false"});
  const auto root = ClientOf("root");
  MakeLeader(*root, 1);
  const CallOptions follower{.endpoint = cluster_->endpoint(0)};
  const int added = *cluster_->Reserve();
  const auto learner = root->cluster().Add({cluster_->peer_url(added)}, {.learner = true}, follower);
  ASSERT_TRUE(learner.ok()) << learner.status();
  std::string all = "n1=" + cluster_->peer_url(0);
  for (int i = 1; i <= added; ++i) absl::StrAppend(&all, ",", cluster_->name(i), "=", cluster_->peer_url(i));
  ASSERT_TRUE(cluster_->Join(added, all).ok());
  const std::string id = absl::StrCat("ID:", learner->member->id);
  EXPECT_EQ(Try(ann_, "MemberPromote", id), kDenied);
  ASSERT_TRUE(Eventually([&] { return Try(root_, "MemberPromote", id) == kAllowed; }));
  ASSERT_TRUE(Eventually([&] { return Try(ann_, "Range", "key:'a/1'", added) == kAllowed; }));
  ExpectTheSameRights(added);
  Admin("MemberUpdate", id + " peerURLs:'" + cluster_->peer_url(added) + "'");
  Admin("MemberRemove", id);
  EXPECT_EQ(Try(ann_, "LeaseGrant", "ID:1 TTL:600"), kAllowed);
  for (const char* method : {"LeaseKeepAlive", "LeaseTimeToLive", "LeaseRevoke"})
    EXPECT_EQ(Try(ann_, method, "ID:1"), kAllowed);
}

TEST_F(AuthOperationsTest, WhatMembersDoByThemselvesNeedsNoUser) {
  Begin(1, {"--auto-compaction-retention=1s", "--quota-backend-bytes=100000"});
  Admin("LeaseGrant", "ID:1 TTL:4");
  Admin("Put", "key:'k' lease:1");
  EXPECT_TRUE(Eventually([&] { return absl::StrContains(Try(root_, "Range", "key:'k' revision:2"), "compacted"); }));
  EXPECT_THAT(Admin("Range", "key:'k'"), Not(HasSubstr("count"))) << "the lease has expired";
  EXPECT_THAT(Try(root_, "Put", "key:'k' value:'" + std::string(200000, 'v') + "'"), HasSubstr("space exceeded"));
  EXPECT_THAT(LogOf(0), HasSubstr("alarm raised"));
}

TEST_F(AuthOperationsTest, RootCanLogInToDisarmAnAlarm) {
  Begin();
  Admin("Alarm", "action:ACTIVATE memberID:1 alarm:CORRUPT");
  Stop();
  ASSERT_TRUE(cluster_->Start(0).ok());
  ASSERT_TRUE(Eventually([&] { return Try("", "AuthStatus") == kAllowed; }));
  EXPECT_EQ(Try(LogIn("root"), "Alarm", "action:DEACTIVATE memberID:1 alarm:CORRUPT"), kAllowed);
}

TEST_F(AuthOperationsTest, ALostRootPasswordIsResetOnceThroughTheDisk) {
  Begin();
  EXPECT_THAT(Keelctl({"auth", "reset-root", "--data-dir", dir_.path()}, "new\n").err,
              HasSubstr("find a member's data in"));
  ASSERT_EQ(Keelctl({"auth", "reset-root", "--data-dir", cluster_->data_dir(0)}, "new\n").exit_code, 0);
  Stop();
  Start();
  WaitFor("n1.log", "the password of root has been reset");
  EXPECT_EQ(Try(root_, "UserList"), kBadToken);
  EXPECT_EQ(Keelctl({"--user=root:new", "user", "list"}).out, "ann\nroot\n");
  EXPECT_FALSE(std::filesystem::exists(cluster_->data_dir(0) + "/RESET_ROOT"));
}

TEST_F(AuthOperationsTest, UsersOfEtcdKeepTheirPasswords) {
  Prepare("etcd", 1);
  Start();
  EnableAuth();
  const std::string snapshot = dir_.path() + "/etcd.db";
  EtcdctlOk({"--user=root:root-secret", "snapshot", "save", snapshot});
  cluster_->Kill(0);
  Restore("import-etcd", snapshot);
  cluster_->SetProgram(0, KEELD_PATH);
  Start();
  ExpectTheSameRights();
}

TEST_F(AuthOperationsTest, TheFirstUserWaitsForTheUpgradeOfEveryMember) {
  if (ReleasedDir().empty()) GTEST_SKIP() << "there are no released programs: see tests/compat/upgrade/released.h";
  const auto old = UnpackKeeld("e040515", dir_.path());
  ASSERT_TRUE(old.ok()) << old.status();
  if (const auto ran = Execute({*old, "--version"}); ran.exit_code == 127)
    GTEST_SKIP() << "built for another system: " << ran.err;
  Prepare(KEELD_PATH, 3);
  cluster_->SetProgram(2, *old);
  ASSERT_TRUE(cluster_->StartAll().ok());
  WaitHealthy();
  EXPECT_THAT(Try("", "RoleAdd", "name:'app'"), HasSubstr("runs an older version; upgrade it"));
  WaitFor("n3.log", "published local member");
  Admin("AuthStatus");
  Stop(2);
  EXPECT_THAT(Try("", "RoleAdd", "name:'app'"), HasSubstr("n3 does not answer"));
  cluster_->SetProgram(2, KEELD_PATH);
  Start(2);
  EnableAuth();
  ExpectTheSameRights(2);
  // The old version must refuse to start on this data, because it would not enforce authentication.
  Stop(2);
  cluster_->SetProgram(2, *old);
  ASSERT_TRUE(cluster_->Start(2).ok());
  EXPECT_EQ(cluster_->process(2).Wait(absl::Seconds(30)), 1);
  EXPECT_THAT(LogOf(2), HasSubstr("has format 3"));
}

TEST_F(AuthOperationsTest, ReleasedDataOpensWholeAndTakesUsers) {
  Prepare(KEELD_PATH, 1);
  for (const char* version : kReleasesWithData) {
    const std::string from = absl::StrCat(SourcePath("tests/compat/released/"), version, "/");
    const TempDir unpacked;
    ASSERT_EQ(Execute({"tar", "-C", unpacked.path(), "-xf", from + "dirs.tar.zst"}).exit_code, 0);
    for (const std::string name : {"killed", "stopped"}) {
      SCOPED_TRACE(from + name);
      const auto expected = nlohmann::json::parse(Execute({"zstd", "-dc", from + name + ".answers.json.zst"}).out);
      cluster_->SetFlags(0, {"--name=solo", "--data-dir=" + unpacked.path() + "/" + name,
                             "--initial-cluster-state=existing", "--initial-cluster=solo=" + cluster_->peer_url(0)});
      for (const bool first : {true, false}) {
        Start();
        const auto all = Keelctl({"--user=root:root-secret", "get", "--prefix", "", "-w=json", "--base64"});
        EXPECT_EQ(nlohmann::json::parse(all.out).at("kvs"), expected.at("kvs"));
        first ? EnableAuth() : ExpectTheSameRights();
        Stop();
      }
    }
  }
}

}  // namespace
}  // namespace keel::test
