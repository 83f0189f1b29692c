// Real members whose files are damaged, lost or put back from a copy (docs/damage.md).

#include <gmock/gmock.h>

#include <csignal>
#include <filesystem>
#include <fstream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/support/noise.h"
#include "tools/local_cluster/metric.h"

namespace keel::test {
namespace {

class RepairTest : public ClusterTest {
 protected:
  static constexpr int kKeys = 40;

  // Starts a cluster and writes kKeys keys, so that every member has them in both its SST files and its log.
  // The values do not compress, so Flip() finds them.
  void StartWithData(int members, std::vector<std::string> flags = {}) {
    StartCluster(members, std::move(flags));
    const auto client = Connect();
    for (int key = 0; key < kKeys; ++key) {
      ASSERT_TRUE(client->kv().Put(absl::StrCat("k", key), absl::StrCat("value-", key, Noise(2000, key))).ok());
    }
    WaitHealthy();
    for (int member = 0; member < members; ++member) Stop(member);
    ASSERT_TRUE(cluster_->StartAll().ok());
    WaitHealthy();
  }
  void Stop(int member) {
    cluster_->Signal(member, SIGTERM);
    ASSERT_TRUE(ExitCode(member).has_value());
  }
  void Start(int member) { ASSERT_TRUE(cluster_->Start(member).ok()); }
  std::optional<int> ExitCode(int member) { return cluster_->process(member).Wait(absl::Minutes(1)); }

  // Returns the member's largest file whose path contains `part`, ignoring files set aside as damaged.
  std::string File(int member, const std::string& part) const {
    std::filesystem::path largest;
    for (const auto& file : std::filesystem::recursive_directory_iterator(cluster_->data_dir(member))) {
      const std::string path = file.path().string();
      if (!absl::StrContains(path, part) || absl::StrContains(path, "damaged-") || !file.is_regular_file()) continue;
      if (largest.empty() || file.file_size() > std::filesystem::file_size(largest)) largest = path;
    }
    return largest;
  }
  // Flips a bit where the file holds `text`.
  static void Flip(const std::string& path, const std::string& text) {
    const size_t offset = ReadFile(path).find(text);
    ASSERT_NE(offset, std::string::npos) << path;
    std::fstream(path).seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(text[0] ^ 1));
  }
  void Lose(int member, const std::string& name) const {
    std::filesystem::remove_all(cluster_->data_dir(member) + name);
  }
  void Copy(int member, const std::string& from, const std::string& to) const {
    Lose(member, to);
    const std::string& dir = cluster_->data_dir(member);
    std::filesystem::copy(dir + from, dir + to, std::filesystem::copy_options::recursive);
  }

  double Metric(int member, const std::string& name) {
    return tools::ReadMetric(cluster_->endpoint(member), name).value_or(-1);
  }
  bool Logs(int member, const std::string& text) {
    return Eventually([&] { return absl::StrContains(LogOf(member), text); });
  }
  // Gives all members the token that this one advises.
  void AcceptLoss(int member) {
    ASSERT_TRUE(Logs(member, "--accept-data-loss=loss-"));
    const std::string log = LogOf(member);
    const size_t begin = log.rfind("--accept-data-loss=");
    for (int each = 0; each < cluster_->size(); ++each)
      cluster_->SetFlags(each, {log.substr(begin, log.find(' ', begin) - begin)});
  }
  tools::CommandResult Keelctl(const std::string& command) {
    return tools::RunCommand({.argv = {KEELCTL_PATH, "--endpoints", cluster_->endpoints(), command}}).value();
  }
  size_t Count(int member, const std::string& prefix) {
    const auto got = Connect(cluster_->endpoint(member))->kv().Get(prefix, {.prefix = true});
    EXPECT_EQ(got.status(), absl::OkStatus());
    return got.ok() ? got->kvs.size() : 0;
  }
  void ExpectRepaired(int member) {
    ASSERT_TRUE(Eventually([&] {
      return Metric(member, "keel_repair_last_timestamp_seconds") > 0 && Metric(member, "keel_member_damaged") == 0;
    }));
    ASSERT_TRUE(Healthy(member, absl::Minutes(1)));
    EXPECT_EQ(Metric(member, "keel_member_abstains"), 0);
    EXPECT_EQ(Count(member, "k"), kKeys);
  }
  // Commits a write on members 0 and 1 only, and leaves all three members stopped.
  void WriteWithoutMember2() {
    MakeLeader(*Connect(), 0);
    Stop(2);
    ASSERT_TRUE(Connect(cluster_->endpoint(0))->kv().Put("last", "THE-LAST-WRITE").ok());
    cluster_->Kill(1);
    cluster_->Kill(0);
  }
  // Expects that members 1 and 2 elect no leader without member 0, and that the last write exists once member 0 is
  // back.
  void ExpectTheWriteIsKept() {
    Start(1);
    Start(2);
    ASSERT_TRUE(Logs(1, "the quorum is lost"));
    EXPECT_EQ(Metric(2, "etcd_server_has_leader"), 0);
    EXPECT_EQ(HttpGet(1, "/readyz/data_corruption").first, 503);
    Start(0);
    ExpectRepaired(1);
    cluster_->Kill(0);
    ASSERT_TRUE(Healthy(2, absl::Minutes(1)));
    EXPECT_EQ(Count(2, "last"), 1);
  }
};

TEST_F(RepairTest, ALostLogGivesNoVoteToAStalePeer) {
  StartWithData(3);
  WriteWithoutMember2();
  Lose(1, "/log");
  ExpectTheWriteIsKept();
}

TEST_F(RepairTest, ADamagedLastWriteGivesNoVoteToAStalePeer) {
  StartWithData(3);
  WriteWithoutMember2();
  Flip(File(1, "/log/0"), "THE-LAST-WRITE");
  ExpectTheWriteIsKept();
}

TEST_F(RepairTest, AnOlderLogGivesNoVoteToAStalePeer) {
  StartWithData(3);
  Copy(1, "/log", ".older");
  WriteWithoutMember2();
  Copy(1, ".older", "/log");
  ExpectTheWriteIsKept();
}

TEST_F(RepairTest, ARestartedPeerRecognisesAnOlderDirectoryWhichThenStaysOut) {
  StartCluster(3);
  Stop(1);
  Copy(1, "", ".older");
  Start(1);
  WaitHealthy();
  ASSERT_TRUE(
      Eventually([&] { return absl::StrContains(ReadFile(cluster_->data_dir(2) + "/PEERS"), " 0000000000000002 "); }));
  WriteWithoutMember2();
  Copy(1, ".older", "");
  Start(1);
  Start(2);
  EXPECT_EQ(ExitCode(1), 1);
  cluster_->Kill(2);
  Start(1);
  EXPECT_EQ(ExitCode(1), 1);
}

TEST_F(RepairTest, DamageThatAStartFindsIsRepairedUnderTheSameLeader) {
  StartWithData(3);
  MakeLeader(*Connect(), 0);
  const std::vector<std::function<void()>> faults = {
      [&] { Flip(File(1, "/log/0"), "value-7"); },
      [&] { Lose(1, "/log"); },
      [&] { Lose(1, "/state"); },
      [&] { Lose(1, "/state/CURRENT"); },
      [&] { Flip(File(1, ".sst"), "value-7"); },
      [&] { std::filesystem::remove(File(1, ".sst")); },
      [&] { std::filesystem::resize_file(File(1, ".sst"), 1000); },
      [&] { Flip(File(1, "/MANIFEST"), "leveldb"); },
      [&] { std::filesystem::remove(File(1, "/MANIFEST")); },
      [&] { std::filesystem::remove(File(1, "/CURRENT")); },
      [&] { Flip(cluster_->data_dir(1) + "/MEMBER", "2\ncluster"); },
      [&] { Lose(1, "/MEMBER"); },
  };
  for (size_t fault = 0; fault < faults.size(); ++fault) {
    SCOPED_TRACE(absl::StrCat("fault ", fault));
    cluster_->Kill(1);
    faults[fault]();
    Start(1);
    ASSERT_NO_FATAL_FAILURE(ExpectRepaired(1));
  }
  ExpectEqualHashes();
  EXPECT_THAT(Keelctl("doctor").out, testing::HasSubstr("has recovered from damage"));
}

TEST_F(RepairTest, ALeaderThatMeetsDamageInAReadHandsOverAndReturns) {
  StartWithData(3);
  const int leader = Leader();
  Flip(File(leader, ".sst"), "value-7");
  EXPECT_FALSE(Connect(cluster_->endpoint(leader))->kv().Get("k7").ok());
  ExpectRepaired(leader);
  EXPECT_NE(Leader(), leader);
  EXPECT_GT(Metric(leader, "keel_repair_set_aside_bytes"), kKeys * 2000);
}

TEST_F(RepairTest, DamageThatStopsApplyIsRepaired) {
  StartWithData(3);
  MakeLeader(*Connect(), 0);
  Flip(File(1, ".sst"), "value-7");
  ASSERT_TRUE(Connect(cluster_->endpoint(0))->kv().Put("k7", "", {.ignore_value = true}).ok());
  ExpectRepaired(1);
  ExpectEqualHashes();
}

TEST_F(RepairTest, ALeaderThatMeetsDamageInASnapshotLetsAnotherSendIt) {
  StartWithData(3);
  MakeLeader(*Connect(), 0);
  Flip(File(0, ".sst"), "value-7");
  cluster_->Kill(1);
  Lose(1, "/state");
  Start(1);
  ExpectRepaired(1);
  ExpectRepaired(0);
}

TEST_F(RepairTest, AScrubOnRequestFindsDamageInLogTableAndManifest) {
  StartWithData(3);
  const std::vector<std::pair<std::string, std::string>> places = {
      {"/log/0", "value-7"}, {".sst", "value-7"}, {"/MANIFEST", "leveldb"}};
  for (int member = 0; member < 3; ++member) {
    EXPECT_EQ(Keelctl("scrub").exit_code, 0);
    const std::string path = File(member, places[member].first);
    Flip(path, places[member].second);
    const tools::CommandResult found = Keelctl("scrub");
    EXPECT_EQ(found.exit_code, 1);
    EXPECT_THAT(found.out, testing::HasSubstr(path));
    ExpectRepaired(member);
  }
}

TEST_F(RepairTest, ThePeriodicScrubFindsDamageAndTheRepairWaitsForAQuorumWithoutTheMember) {
  StartWithData(3, {"--scrub-interval=200ms"});
  MakeLeader(*Connect(), 0);
  Stop(2);
  Flip(File(1, ".sst"), "value-7");
  ASSERT_TRUE(Logs(1, "found damage in this member's data"));
  EXPECT_EQ(HttpGet(1, "/readyz").first, 503);
  EXPECT_THAT(Keelctl("doctor").out, testing::HasSubstr("has damaged data"));
  EXPECT_TRUE(Connect(cluster_->endpoint(0))->kv().Put("a", "v").ok());
  EXPECT_EQ(Metric(1, "keel_repair_set_aside_bytes"), 0);
  Start(2);
  ExpectRepaired(1);
}

TEST_F(RepairTest, TooManyAbstainersStandStillUntilTheOverride) {
  StartWithData(3);
  WriteWithoutMember2();
  for (const int member : {1, 2}) Lose(member, "/log");
  ASSERT_TRUE(cluster_->StartAll().ok());
  AcceptLoss(1);
  EXPECT_EQ(Metric(0, "etcd_server_has_leader"), 0);
  EXPECT_THAT(Keelctl("doctor").out, testing::HasSubstr("--accept-data-loss"));
  for (const int member : {1, 2}) {
    Stop(member);
    Start(member);
  }
  WaitHealthy();
  EXPECT_EQ(Count(2, "last"), 1);
}

TEST_F(RepairTest, AMemberThatReturnsAfterTheOverrideServesNoSecondHistory) {
  StartWithData(3);
  MakeLeader(*Connect(), 0);
  Stop(2);
  const auto client = Connect(cluster_->endpoint(0));
  for (int write = 0; write < 20; ++write) ASSERT_TRUE(client->kv().Put("last", "lost").ok());
  cluster_->Kill(1);
  Stop(0);
  Lose(1, "/log");
  Start(1);
  AcceptLoss(1);
  Stop(1);
  Start(1);
  Start(2);
  ASSERT_TRUE(Healthy(2, absl::Minutes(1)));
  ASSERT_EQ(Count(2, "last"), 0);
  Start(0);
  ASSERT_TRUE(Healthy(0, absl::Minutes(1)));
  EXPECT_EQ(Count(0, "last"), 0);
  ExpectRepaired(0);
}

TEST_F(RepairTest, ASingleMemberChangesNothingUntilTheOverrideWhichCountsOnce) {
  StartWithData(1);
  cluster_->Kill(0);
  Copy(0, "/log", ".unmounted");
  Lose(0, "/log");
  Start(0);
  ASSERT_TRUE(Logs(0, "it waits for the volume"));
  std::filesystem::rename(cluster_->data_dir(0) + ".unmounted", cluster_->data_dir(0) + "/log");
  for (const std::string value : {"FIRST-LOSS", "SECOND-LOSS"}) {
    WaitHealthy();
    ASSERT_TRUE(Connect()->kv().Put("before-" + value.substr(0, 1), "v").ok());
    ASSERT_TRUE(Connect()->kv().Put("last", value).ok());
    cluster_->Kill(0);
    Flip(File(0, "/log/0"), value);
    Start(0);
    ASSERT_EQ(ExitCode(0), 1);
    AcceptLoss(0);
    Start(0);
  }
  WaitHealthy();
  EXPECT_EQ(Count(0, "before-"), 2);
}

TEST_F(RepairTest, ASingleMemberWithADamagedTableKeepsItsSoundKeysReadable) {
  StartWithData(1);
  Flip(File(0, ".sst"), "value-7");
  EXPECT_EQ(Keelctl("scrub").exit_code, 1);
  ASSERT_TRUE(Logs(0, "copy the keys out"));
  ASSERT_TRUE(Eventually([&] { return std::filesystem::exists(cluster_->data_dir(0) + "/DAMAGE"); }));
  EXPECT_EQ(Count(0, "k2"), 11);
  EXPECT_TRUE(absl::StrContains(
      tools::RunCommand({.argv = {KEELCTL_PATH, "--endpoints", cluster_->endpoints(), "put", "k", "v"}})->err,
      "takes no writes"));
  Stop(0);
  Start(0);
  ASSERT_EQ(ExitCode(0), 1);
  AcceptLoss(0);
  Start(0);
  WaitHealthy();
  EXPECT_THAT(Keelctl("doctor").out, testing::HasSubstr("has damaged data"));
  EXPECT_EQ(Count(0, "k2"), 11);
}

}  // namespace
}  // namespace keel::test
