// Members that come, go and change while clients write; directories that are not what they were.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <filesystem>
#include <future>
#include <iostream>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/member_change_fixture.h"
#include "tests/cluster/end_to_end/writers.h"

namespace keel::test {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

constexpr absl::Duration kMemberPatience = absl::Seconds(60);

class MembershipTest : public MemberChangeTest {};

TEST_F(MembershipTest, GrowsToFiveAndShrinksToThreeUnderWrites) {
  StartCluster(1);
  auto client = Connect();
  Writers writers(*client, 3);
  ASSERT_TRUE(writers.AwaitMore(50));
  for (int members = 2; members <= 5; ++members) {
    SCOPED_TRACE(absl::StrCat("growing to ", members));
    const int added = Grow(*client);
    ASSERT_TRUE(writers.AwaitMore(50)) << "writes do not go on";
    ASSERT_TRUE(Healthy(added, kMemberPatience));
  }
  // From here on through all of them.
  auto wide = Connect();
  for (const int goes : {0, 3}) {
    SCOPED_TRACE(absl::StrCat("removing ", cluster_->name(goes)));
    const uint64_t id = IdOf(*wide, goes);
    auto removed = Insist([&] { return wide->cluster().Remove(id); });
    ASSERT_TRUE(removed.ok()) << removed.status();
    EXPECT_EQ(ExitOf(goes), 0);
    EXPECT_THAT(LogOf(goes), HasSubstr("the member has been permanently removed from the cluster"));
    if (goes == 0) {
      // The first writers knew nobody else.
      writers.Stop();
    }
    ASSERT_TRUE(wide->kv().Put("after", absl::StrCat(goes)).ok());
  }
  auto list = wide->cluster().List();
  ASSERT_TRUE(list.ok());
  EXPECT_EQ(list->members.size(), 3u);
  ExpectAllPresent(*wide, writers.acknowledged());
  ExpectSameState(*wide, {0, 3});

  // All of them come back by themselves, and the removed ones do not.
  for (const int i : {1, 2, 4}) cluster_->Kill(i);
  for (const int i : {1, 2, 4}) ASSERT_TRUE(cluster_->Start(i).ok());
  WaitHealthy();
  ASSERT_TRUE(cluster_->Start(0).ok());
  EXPECT_EQ(ExitOf(0), 0);
  ExpectAllPresent(*wide, writers.acknowledged());
  ExpectSameState(*wide, {0, 3});
}

TEST_F(MembershipTest, ALearnerHasNoVoteUntilItIsPromoted) {
  StartCluster(3);
  auto client = Connect();
  auto number = cluster_->Reserve();
  ASSERT_TRUE(number.ok());
  auto added = Insist([&] { return client->cluster().Add({cluster_->peer_url(*number)}, {.learner = true}); });
  ASSERT_TRUE(added.ok()) << added.status();
  const uint64_t id = added->member->id;
  EXPECT_EQ(client->cluster().Promote(id).status().message(),
            "etcdserver: can only promote a learner member which is in sync with leader");
  EXPECT_EQ(client->cluster().Add({"http://127.0.0.1:1"}, {.learner = true}).status().message(),
            "etcdserver: too many learner members in cluster");
  EXPECT_EQ(client->cluster().Add({cluster_->peer_url(*number)}).status().message(),
            "etcdserver: Peer URLs already exists");
  EXPECT_EQ(client->cluster().Add({"http://127.0.0.1:1/"}).status().message(),
            "etcdserver: given member URLs are invalid");
  ASSERT_TRUE(cluster_->Join(*number, InitialCluster(*added, *number)).ok());
  AwaitStarted(*client, *number);

  auto learner = Client::Create({.endpoints = {cluster_->endpoint(*number)}, .timeout = absl::Seconds(2)});
  ASSERT_TRUE(learner.ok());
  EXPECT_THAT(std::string((*learner)->kv().Put("k", "v").status().message()),
              HasSubstr("etcdserver: rpc not supported for learner"));
  ASSERT_TRUE(client->kv().Put("k", "v").ok());
  // It reads for itself as soon as the snapshot has come.
  const absl::Time deadline = absl::Now() + absl::Seconds(30);
  while (!(*learner)->kv().Get("k", {.serializable = true}).ok() && absl::Now() < deadline) {
  }
  EXPECT_TRUE((*learner)->kv().Get("k", {.serializable = true}).ok());
  EXPECT_TRUE((*learner)->maintenance().Status(cluster_->endpoint(*number))->is_learner);
  const int leader = Leader();
  EXPECT_EQ(client->maintenance().MoveLeader(cluster_->endpoint(leader), id).status().message(),
            "etcdserver: bad leader transferee");
  // A new address does not promote it.
  ASSERT_TRUE(client->cluster().Update(id, {cluster_->peer_url(*number), "http://127.0.0.1:1"}).ok());
  EXPECT_TRUE((*learner)->maintenance().Status(cluster_->endpoint(*number))->is_learner);
  ASSERT_TRUE(client->cluster().Update(id, {cluster_->peer_url(*number)}).ok());

  auto promoted = Insist([&] { return client->cluster().Promote(id); });
  ASSERT_TRUE(promoted.ok()) << promoted.status();
  EXPECT_EQ(client->cluster().Promote(id).status().message(), "etcdserver: can only promote a learner member");
  EXPECT_EQ(client->cluster().Promote(12345).status().message(), "etcdserver: member not found");
  cluster_->Kill(*number);
  ASSERT_TRUE(cluster_->Start(*number).ok());
  ASSERT_TRUE(Healthy(*number, kMemberPatience));
  EXPECT_FALSE((*learner)->maintenance().Status(cluster_->endpoint(*number))->is_learner);
  const auto put = (*learner)->kv().Put("k", "w");
  EXPECT_TRUE(put.ok()) << put.status();
}

TEST_F(MembershipTest, LearnersThatAreGoneByTheLogDoNotKeepAMemberFromStarting) {
  StartCluster(1);
  auto client = Connect();
  auto added = Insist([&] { return client->cluster().Add({"http://127.0.0.1:1"}, {.learner = true}); });
  ASSERT_TRUE(added.ok()) << added.status();
  uint64_t learner = 0;
  for (const auto& member : added->members) learner = member.is_learner ? member.id : learner;
  // The state on disk still has it when the log does not any more.
  cluster_->Signal(0, SIGTERM);
  ASSERT_TRUE(cluster_->process(0).Wait(absl::Seconds(30)).has_value());
  ASSERT_TRUE(cluster_->Start(0).ok());
  auto removed = Insist([&] { return client->cluster().Remove(learner); });
  ASSERT_TRUE(removed.ok()) << removed.status();
  cluster_->Kill(0);
  cluster_->SetFlags(0, {"--max-learners=0"});
  ASSERT_TRUE(cluster_->Start(0).ok());
  WaitHealthy();
}

TEST_F(MembershipTest, WithoutAQuorumAChangeIsRefusedAtOnceOrWaitsForOne) {
  StartCluster(3);
  auto client = Connect();
  const int alone = Leader();
  const int dead = (alone + 1) % 3;
  const int returns = (alone + 2) % 3;
  const uint64_t dead_id = IdOf(*client, dead);
  const std::string endpoint = cluster_->endpoint(alone);
  for (const int member : {dead, returns}) cluster_->Kill(member);

  const auto add = [&] {  // In the time that etcdctl has for it.
    const auto added =
        client->cluster().Add({"http://127.0.0.1:1"}, {}, {.timeout = absl::Seconds(5), .endpoint = endpoint});
    return std::string(added.status().message());
  };
  EXPECT_THAT(add(), HasSubstr("etcdserver: unhealthy cluster")) << "of one that still leads";
  // A dead one may always go, when there is somebody to decide it. Nobody is held up by it until then.
  auto removed = std::async(std::launch::async, [&] {
    return client->cluster().Remove(dead_id, {.timeout = kMemberPatience, .endpoint = endpoint});
  });
  const absl::Time deadline = absl::Now() + kMemberPatience;
  while (client->maintenance().Status(endpoint)->leader != 0 && absl::Now() < deadline) {
  }
  EXPECT_THAT(add(), HasSubstr("etcdserver: unhealthy cluster")) << "of one that knows no leader";
  EXPECT_EQ(removed.wait_for(std::chrono::seconds(0)), std::future_status::timeout);

  ASSERT_TRUE(cluster_->Start(returns).ok());
  const absl::StatusOr<MembersResponse> rest = removed.get();
  ASSERT_TRUE(rest.ok()) << rest.status();
  EXPECT_EQ(rest->members.size(), 2u);
}

TEST_F(MembershipTest, ALeaderThatIsRemovedEndsAndTheOthersGoOn) {
  StartCluster(3);
  auto client = Connect();
  Writers writers(*client, 2);
  ASSERT_TRUE(writers.AwaitMore(20));
  const int leader = Leader();
  const uint64_t id = IdOf(*client, leader);
  auto removed = Insist([&] { return client->cluster().Remove(id); });
  ASSERT_TRUE(removed.ok()) << removed.status();
  EXPECT_EQ(removed->members.size(), 2u);
  ASSERT_TRUE(writers.AwaitMore(20)) << "the others do not go on";
  EXPECT_EQ(ExitOf(leader), 0);
  EXPECT_EQ(client->cluster().Remove(id).status().message(), "etcdserver: member not found");
  // With its old data it ends again, whatever it is asked for.
  ASSERT_TRUE(cluster_->Start(leader).ok());
  EXPECT_EQ(ExitOf(leader), 0);
  writers.Stop();
  ExpectAllPresent(*client, writers.acknowledged());
  ExpectSameState(*client, {leader});
}

TEST_F(MembershipTest, TheFixtureRepeatsACallWhoseConnectionBroke) {
  for (const char* text : {"Socket closed", "Transport closed", "Connection reset by peer", "Broken pipe"}) {
    int calls = 0;
    const auto answer = Insist([&]() -> absl::StatusOr<MembersResponse> {
      if (++calls == 1) return absl::UnknownError(text);
      return MembersResponse();
    });
    EXPECT_TRUE(answer.ok()) << answer.status();
  }
}

TEST_F(MembershipTest, ADeadMemberIsReplacedInOneStep) {
  StartCluster(3);
  auto client = Connect();
  const int dead = (Leader() + 1) % 3;
  const uint64_t id = IdOf(*client, dead);
  cluster_->Kill(dead);
  auto number = cluster_->Reserve();
  ASSERT_TRUE(number.ok());
  auto replaced = Insist([&] { return client->cluster().Replace(id, {cluster_->peer_url(*number)}); });
  ASSERT_TRUE(replaced.ok()) << replaced.status();
  ASSERT_TRUE(replaced->member.has_value());
  EXPECT_EQ(replaced->members.size(), 3u);
  ASSERT_TRUE(client->kv().Put("k", "v").ok());
  ASSERT_TRUE(cluster_->Join(*number, InitialCluster(*replaced, *number)).ok());
  ASSERT_TRUE(Healthy(*number, kMemberPatience));
  // The old one hears of it from the others: it was dead when it happened.
  ASSERT_TRUE(cluster_->Start(dead).ok());
  EXPECT_EQ(ExitOf(dead), 0);
  EXPECT_THAT(LogOf(dead), HasSubstr("the member has been permanently removed from the cluster"));
  // The new one's vote counts.
  const int third = 3 - dead - Leader();
  if (third != *number && third >= 0 && third < 3) cluster_->Kill(third);
  // One that was on its way to the killed one fails: its outcome is unknown.
  const absl::Time deadline = absl::Now() + kMemberPatience;
  while (!client->kv().Put("k", "w").ok() && absl::Now() < deadline) {
  }
  EXPECT_TRUE(client->kv().Put("k", "w").ok());
}

TEST_F(MembershipTest, AWipedDirectoryIsNotTheMember) {
  StartCluster(3);
  auto client = Connect();
  ASSERT_TRUE(client->kv().Put("k", "v").ok());
  const int member = (Leader() + 1) % 3;
  cluster_->Kill(member);
  fs::remove_all(cluster_->data_dir(member));
  ASSERT_TRUE(cluster_->Start(member).ok());
  EXPECT_EQ(ExitOf(member), 1);
  EXPECT_THAT(LogOf(member), HasSubstr("has already been bootstrapped"));
  EXPECT_FALSE(fs::exists(cluster_->data_dir(member) + "/MEMBER"));

  auto list = client->cluster().List();
  ASSERT_TRUE(list.ok());
  ASSERT_TRUE(cluster_->Join(member, InitialCluster(*list, -1)).ok());
  EXPECT_EQ(ExitOf(member), 1);
  EXPECT_THAT(LogOf(member), HasSubstr("has been started before with another data directory"));
  EXPECT_TRUE(client->kv().Put("k", "w").ok());

  // Removed and added again it is welcome.
  ASSERT_TRUE(Insist([&] { return client->cluster().Remove(IdOf(*client, member)); }).ok());
  auto added = Insist([&] { return client->cluster().Add({cluster_->peer_url(member)}); });
  ASSERT_TRUE(added.ok()) << added.status();
  ASSERT_TRUE(cluster_->Join(member, InitialCluster(*added, member)).ok());
  EXPECT_TRUE(Healthy(member, kMemberPatience));
  ExpectSameState(*client);
}

TEST_F(MembershipTest, MembersReplacedInPlaceStartAgainWithTheirFirstFlags) {
  StartCluster(3);
  auto client = Connect();
  ASSERT_TRUE(client->kv().Put("k", "v").ok());
  for (int i = 0; i < 3; ++i) {
    SCOPED_TRACE(cluster_->name(i));
    const uint64_t id = IdOf(*client, i);
    const std::string another = cluster_->endpoint((i + 1) % 3);
    auto removed = Insist([&] { return client->cluster().Remove(id, {.endpoint = another}); });
    ASSERT_TRUE(removed.ok()) << removed.status();
    EXPECT_EQ(ExitOf(i), 0);
    fs::remove_all(cluster_->data_dir(i));
    auto added = Insist([&] { return client->cluster().Add({cluster_->peer_url(i)}); });
    ASSERT_TRUE(added.ok()) << added.status();
    ASSERT_TRUE(cluster_->Join(i, InitialCluster(*added, i)).ok());
    ASSERT_TRUE(Healthy(i, kMemberPatience));
  }
  for (int i = 0; i < 3; ++i) cluster_->Kill(i);
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(cluster_->Join(i, "").ok());  // With the flags of a founder.
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(Healthy(i, kMemberPatience)) << LogOf(i);
  EXPECT_EQ(client->kv().Get("k")->kvs.at(0).value, "v");
}

TEST_F(MembershipTest, ARestoredDirectoryIsNotTheMember) {
  StartCluster(3);
  auto client = Connect();
  ASSERT_TRUE(client->kv().Put("k", "v").ok());
  const int member = (Leader() + 1) % 3;
  const std::string dir = cluster_->data_dir(member);
  cluster_->Kill(member);
  fs::copy(dir, dir + ".copy", fs::copy_options::recursive);
  ASSERT_TRUE(cluster_->Start(member).ok());
  ASSERT_TRUE(Healthy(member, kMemberPatience));
  ASSERT_TRUE(client->kv().Put("k", "w").ok());
  ExpectSameState(*client);
  cluster_->Kill(member);
  fs::remove_all(dir);
  fs::copy(dir + ".copy", dir, fs::copy_options::recursive);
  const std::string identity = ReadFile(dir + "/MEMBER");
  ASSERT_TRUE(cluster_->Start(member).ok());
  EXPECT_EQ(ExitOf(member), 1);
  EXPECT_THAT(LogOf(member), HasSubstr("older"));
  EXPECT_THAT(LogOf(member), HasSubstr("keelctl member replace"));
  EXPECT_EQ(ReadFile(dir + "/MEMBER"), identity) << "the refused directory was written to";
  EXPECT_TRUE(client->kv().Put("k", "x").ok());
}

TEST_F(MembershipTest, ARollingRestartLosesAlmostNoTime) {
  // The data is in memory, because a few slow fsyncs would exceed the bound on the gap.
  const TempDir memory(TempDir::Medium::kMemory);
  for (const char* name : {"n1", "n2", "n3"}) {
    fs::create_directory(memory / name);
    fs::create_directory_symlink(memory / name, dir_ / name);
  }
  StartCluster(3);
  auto client = Connect();
  Writers writers(*client, 2);
  ASSERT_TRUE(writers.AwaitMore(100));
  writers.ForgetGaps();
  absl::Duration slowest_stop;
  for (int i = 0; i < 3; ++i) {
    const absl::Time begin = absl::Now();
    cluster_->Signal(i, SIGTERM);
    EXPECT_EQ(ExitOf(i), 128 + SIGTERM);
    slowest_stop = std::max(slowest_stop, absl::Now() - begin);
    ASSERT_TRUE(cluster_->Start(i).ok());
    ASSERT_TRUE(Healthy(i, kMemberPatience));
    ASSERT_TRUE(writers.AwaitMore(20));
  }
  const absl::Duration gap = writers.longest_gap();
  writers.Stop();
  std::cout << "rolling restart: longest time without an accepted write " << gap << ", slowest stop " << slowest_stop
            << "\n";
  RecordProperty("longest_gap_ms", static_cast<int>(absl::ToInt64Milliseconds(gap)));
  // Without handing over it would be an election timeout and more.
  EXPECT_LT(gap, absl::Seconds(1));
  ExpectAllPresent(*client, writers.acknowledged());
  for (int i = 0; i < 3; ++i) cluster_->Kill(i);  // The members must end before their data is removed.
}

TEST_F(MembershipTest, AKilledLeaderIsReplacedWithoutWaitingForATimeout) {
  StartCluster(3);
  auto client = Connect();
  Writers writers(*client, 2);
  std::vector<absl::Duration> gaps;
  for (int round = 0; round < 20; ++round) {
    ASSERT_TRUE(writers.AwaitMore(50));
    const int leader = Leader();
    writers.ForgetGaps();
    cluster_->Kill(leader);
    ASSERT_TRUE(writers.AwaitMore(5)) << "round " << round;
    gaps.push_back(writers.longest_gap());
    ASSERT_TRUE(cluster_->Start(leader).ok());
    ASSERT_TRUE(Healthy(leader, kMemberPatience));
  }
  writers.Stop();
  std::sort(gaps.begin(), gaps.end());
  std::cout << "kill -9 of the leader to the next accepted write: p50 " << gaps[gaps.size() / 2] << ", p90 "
            << gaps[gaps.size() * 9 / 10] << ", max " << gaps.back() << "\n";
  EXPECT_LT(gaps[gaps.size() / 2], absl::Seconds(1));
  ExpectAllPresent(*client, writers.acknowledged());
}

TEST_F(MembershipTest, ASurvivorIsForcedToGoOnAlone) {
  StartCluster(3);
  auto client = Connect();
  ASSERT_TRUE(client->kv().Put("k", "v").ok());
  ExpectSameState(*client);
  for (int i = 0; i < 3; ++i) cluster_->Kill(i);
  std::vector<std::string> flags = cluster_->Flags(2);
  flags.push_back("--force-new-cluster");
  auto forced = tools::ChildProcess::Start({.argv = flags, .output_file = cluster_->log_file(2)});
  ASSERT_TRUE(forced.ok());
  ASSERT_TRUE(Healthy(2, kMemberPatience));
  auto alone = Client::Create({.endpoints = {cluster_->endpoint(2)}, .timeout = absl::Seconds(10)});
  ASSERT_TRUE(alone.ok());
  auto list = (*alone)->cluster().List();
  ASSERT_TRUE(list.ok()) << list.status();
  ASSERT_EQ(list->members.size(), 1u);
  EXPECT_EQ(list->members[0].peer_urls, std::vector<std::string>{cluster_->peer_url(2)});
  EXPECT_EQ((*alone)->kv().Get("k")->kvs.at(0).value, "v");
  ASSERT_TRUE((*alone)->kv().Put("k", "w").ok());
  // The others are out, and are told so.
  ASSERT_TRUE(cluster_->Start(0).ok());
  EXPECT_EQ(ExitOf(0), 0);
  forced->Kill();
  ASSERT_TRUE(cluster_->Start(2).ok());
  ASSERT_TRUE(Healthy(2, kMemberPatience));
  EXPECT_EQ((*alone)->kv().Get("k")->kvs.at(0).value, "w");
}

}  // namespace
}  // namespace keel::test
