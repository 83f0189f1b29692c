// Tests observers in a cluster of real processes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/member_change_fixture.h"
#include "tests/cluster/end_to_end/writers.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

constexpr absl::Duration kObserverPatience = absl::Seconds(60);

class ObserverTest : public MemberChangeTest {
 protected:
  void StartVoters(int voters, std::vector<std::string> flags = {}) {
    StartCluster(voters, std::move(flags));
    voters_ = voters;
    client_ = ConnectWith({.endpoints = Connect()->endpoints()});
  }
  // Adds an observer and returns its number. Its --initial-cluster names only the initial voters and itself.
  int AddObserver(std::vector<std::string> flags = {}) {
    const absl::StatusOr<int> number = cluster_->Reserve();
    KEEL_CHECK_OK(number);
    const std::string url = cluster_->peer_url(*number);
    EXPECT_THAT(Keelctl({"member", "add", cluster_->name(*number), "--observer", "--peer-urls", url}),
                HasSubstr("added as observer"));
    cluster_->SetFlags(*number, std::move(flags));
    Join(*number);
    return *number;
  }
  void Join(int number) {
    std::string members = absl::StrCat(cluster_->name(number), "=", cluster_->peer_url(number));
    for (int i = 0; i < voters_; ++i) absl::StrAppend(&members, ",", cluster_->name(i), "=", cluster_->peer_url(i));
    EXPECT_TRUE(cluster_->Join(number, members).ok());
    AwaitStarted(*client_, number);
    EXPECT_TRUE(Healthy(number, kObserverPatience));
  }
  static std::unique_ptr<Client> ConnectWith(ClientOptions options) {
    options.timeout = kObserverPatience;
    absl::StatusOr<std::unique_ptr<Client>> client = Client::Create(options);
    KEEL_CHECK_OK(client);
    return *std::move(client);
  }
  // Returns stdout and stderr. The command goes to the first voter unless the arguments name endpoints.
  std::string Keelctl(std::vector<std::string> args) {
    args.insert(args.begin(), {KEELCTL_PATH, "--command-timeout=60s", "--endpoints", cluster_->endpoint(0)});
    const auto result = tools::RunCommand({.argv = std::move(args)}, 2 * kObserverPatience);
    return result.ok() ? result->out + result->err : result.status().ToString();
  }
  StatusResponse StatusOf(int number) {
    return client_->maintenance().Status(cluster_->endpoint(number)).value_or(StatusResponse());
  }
  bool IsFedBy(int observer, int feeder) {
    const uint64_t id = StatusOf(feeder).header.member_id;
    return id != 0 && StatusOf(observer).feeder == id;
  }
  bool Logs(int number, const std::string& text) {
    return Eventually([&] { return absl::StrContains(LogOf(number), text); });
  }

  int voters_ = 0;
  std::unique_ptr<Client> client_;
};

TEST_F(ObserverTest, ServesEverythingAndSaysWhatItIs) {
  StartVoters(1, {"--max-learners=0"});
  EXPECT_THAT(Keelctl({"member", "list", "-w", "table"}), Not(HasSubstr("OBSERVER")));
  ASSERT_TRUE(client_->kv().Put("before", "1").ok());
  const int observer = AddObserver({"--replicate-from=nobody"});
  EXPECT_TRUE(Logs(observer, "--replicate-from names no other member"));

  const auto client = ConnectWith({.endpoints = {cluster_->endpoint(observer)}});
  const auto before = client->kv().Get("before", {.serializable = true});
  ASSERT_TRUE(before.ok()) << before.status();
  EXPECT_EQ(before->kvs.size(), 1u);
  const auto watcher = client->Watch("key", {.start_revision = before->header.revision + 1, .require_leader = true});
  const auto lease = client->leases().Grant(absl::Seconds(600));
  ASSERT_TRUE(lease.ok()) << lease.status();
  ASSERT_TRUE(client->kv().Put("key", "1", {.lease = lease->id}).ok());
  EXPECT_EQ(client->leases().KeepAliveOnce(lease->id)->ttl_seconds, 600);
  EXPECT_EQ(watcher->Next()->events.at(0).kv.value, "1");
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(client_->kv().Put("key", absl::StrCat(i)).ok());
    EXPECT_EQ(client->kv().Get("key")->kvs.at(0).value, absl::StrCat(i));
  }

  const StatusResponse status = StatusOf(observer);
  EXPECT_TRUE(status.is_observer);
  EXPECT_FALSE(status.is_learner);
  EXPECT_THAT(status.errors, ::testing::IsEmpty());
  EXPECT_EQ(HttpGet(observer, "/readyz").first, 200);
  EXPECT_THAT(Keelctl({"member", "list"}), HasSubstr(cluster_->endpoint(observer) + ", false, true\n"));
  EXPECT_THAT(Keelctl({"endpoint", "status", "--cluster"}),
              HasSubstr(absl::StrCat(", true, ", absl::Hex(status.leader), "\n")));
  EXPECT_THAT(Keelctl({"doctor"}), HasSubstr("a single voter"));
  EXPECT_THAT(Keelctl({"move-leader", cluster_->name(observer)}), HasSubstr("is an observer and has no vote"));
  EXPECT_THAT(Keelctl({"downgrade", "enable", "0.1"}), HasSubstr("version 0.1 has no observers"));
  EXPECT_THAT(client_->cluster().Add({"http://127.0.0.1:1"}, {.learner = true, .observer = true}).status().message(),
              HasSubstr("either a learner or an observer"));

  // Once the leader is gone, the observer reports "no leader", as a follower would.
  cluster_->Kill(0);
  EXPECT_TRUE(Eventually([&] {
    const CallOptions call{.timeout = absl::Seconds(1), .require_leader = true, .fail_fast = true};
    return absl::StartsWith(client->kv().Get("key", {}, call).status().message(), "etcdserver: no leader");
  }));
  EXPECT_TRUE(client->kv().Get("key", {.serializable = true}).ok());
  EXPECT_EQ(StatusOf(observer).raft_term, status.raft_term);

  // With --force-new-cluster, the surviving observer becomes the voter of a new cluster.
  cluster_->Kill(observer);
  cluster_->SetFlags(observer, {"--force-new-cluster"});
  ASSERT_TRUE(cluster_->Start(observer).ok());
  ASSERT_TRUE(Healthy(observer, kObserverPatience));
  EXPECT_EQ(client->kv().Get("key")->kvs.at(0).value, "19");
  EXPECT_FALSE(StatusOf(observer).is_observer);
}

TEST_F(ObserverTest, OutlivesItsFeederAndIsPromoted) {
  StartVoters(3);
  const int follower = Leader() == 1 ? 2 : 1;
  const int observer = AddObserver({"--replicate-from=" + cluster_->name(follower)});
  EXPECT_TRUE(Eventually([&] { return IsFedBy(observer, follower); }));
  const auto client = Connect(cluster_->endpoint(observer));
  Writers writers(*client, 2);
  ASSERT_TRUE(writers.AwaitMore(20));

  cluster_->Kill(follower);
  ASSERT_TRUE(writers.AwaitMore(20));
  EXPECT_TRUE(Logs(observer, "left a feeder"));
  ASSERT_TRUE(cluster_->Start(follower).ok());
  EXPECT_TRUE(Eventually([&] { return IsFedBy(observer, follower); }));

  const uint64_t id = IdOf(*client_, observer);
  ASSERT_TRUE(Insist([&] { return client_->cluster().Promote(id); }).ok());
  EXPECT_TRUE(Eventually([&] {
    client_->maintenance().MoveLeader(cluster_->endpoint(Leader()), id).IgnoreError();
    return StatusOf(observer).is_leader();
  }));
  ASSERT_TRUE(writers.AwaitMore(20));
  writers.Stop();
  EXPECT_FALSE(StatusOf(observer).is_observer);
  ExpectAllPresent(*client_, writers.acknowledged());
  ExpectSameState(*client_);
}

TEST_F(ObserverTest, BreaksALoopOfFeedersAndCountsForNoQuorum) {
  StartVoters(1);
  const int first = AddObserver({"--replicate-from=n3"});
  const int second = AddObserver({"--replicate-from=n2"});
  EXPECT_TRUE(Eventually([&] { return absl::StrContains(LogOf(first) + LogOf(second), "feeders form a loop"); }));
  EXPECT_TRUE(Eventually(
      [&] { return (IsFedBy(first, 0) && IsFedBy(second, first)) || (IsFedBy(second, 0) && IsFedBy(first, second)); }));
  ASSERT_TRUE(client_->kv().Put("key", "1").ok());
  ExpectSameState(*client_);

  // The voter must keep serving while both observers are down.
  cluster_->Kill(first);
  cluster_->Signal(second, SIGSTOP);
  const auto lease = client_->leases().Grant(absl::Seconds(600));
  ASSERT_TRUE(lease.ok()) << lease.status();
  EXPECT_TRUE(client_->leases().KeepAliveOnce(lease->id).ok());
  const absl::StatusOr<int> third = cluster_->Reserve();
  ASSERT_TRUE(third.ok());
  const auto replaced = client_->cluster().Replace(IdOf(*client_, second), {cluster_->peer_url(*third)});
  ASSERT_TRUE(replaced.ok()) << replaced.status();
  EXPECT_TRUE(replaced->member->is_observer);
  ASSERT_TRUE(client_->cluster().Remove(IdOf(*client_, first)).ok());
  Join(*third);
  cluster_->Signal(second, SIGCONT);
  EXPECT_EQ(ExitOf(second), 0);
  ExpectSameState(*client_, {first, second});
}

TEST_F(ObserverTest, AClientReadsFromObserversAndSeesItsOwnWrites) {
  StartVoters(1);
  const int observer = AddObserver();
  const uint64_t id = IdOf(*client_, observer);
  ASSERT_TRUE(client_->Sync().ok());
  EXPECT_EQ(client_->endpoints().size(), 1u);
  const auto client = ConnectWith({.endpoints = {cluster_->endpoint(0)},
                                   .balance = Balance::kLeader,
                                   .leader_refresh = absl::Milliseconds(100),
                                   .read_from = ReadFrom::kObservers});
  ASSERT_TRUE(client->Sync().ok());
  EXPECT_TRUE(Eventually([&] { return client->kv().Get("key")->header.member_id == id; }));
  EXPECT_TRUE(
      Eventually([&] { return client->Watch("key", {.created_notify = true})->Next()->header.member_id == id; }));
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(client->kv().Put("key", absl::StrCat(i)).ok());
    ASSERT_EQ(client->kv().Get("key", {.serializable = true})->kvs.at(0).value, absl::StrCat(i));
  }
  EXPECT_TRUE(Eventually([&] {
    return absl::StrContains(
        Keelctl({"--endpoints", cluster_->endpoints(), "--read-from=observers", "get", "key", "-w", "json"}),
        absl::StrCat(id));
  }));
  EXPECT_THAT(Keelctl({"--min-revision=1000", "get", "key", "--consistency=s"}), HasSubstr("must see revision 1000"));
  EXPECT_THAT(Keelctl({"--read-from=far", "get", "key"}), HasSubstr("'far' is not any, nearest or observers"));
  cluster_->Kill(observer);
  EXPECT_EQ(client->kv().Get("key", {.serializable = true})->kvs.at(0).value, "99");
}

TEST_F(ObserverTest, ItsBackupBecomesAClusterWithoutObservers) {
  StartVoters(1);
  const int observer = AddObserver();
  ASSERT_TRUE(ConnectWith({.endpoints = {cluster_->endpoint(observer)}})->kv().Put("key", "saved").ok());
  const std::string backup = dir_.path() + "/backup";
  ASSERT_THAT(Keelctl({"snapshot", "save", backup, "--endpoints", cluster_->endpoint(observer)}),
              HasSubstr("Snapshot saved"));

  const TempDir dir;
  auto restored = tools::LocalCluster::Create({.keeld = KEELD_PATH, .dir = dir.path(), .members = 1});
  ASSERT_TRUE(restored.ok()) << restored.status();
  std::vector<std::string> restore = RestoreFlags(*restored, 0);
  restore.insert(restore.begin(), {"snapshot", "restore", backup});
  SCOPED_TRACE(Keelctl(restore));
  ASSERT_TRUE(restored->StartAll().ok());
  const auto client = ConnectWith({.endpoints = {restored->endpoint(0)}});
  const auto saved = client->kv().Get("key", {}, {.wait_for_ready = true});
  ASSERT_TRUE(saved.ok()) << saved.status() << restored->LogTails();
  ASSERT_EQ(saved->kvs.size(), 1u);
  EXPECT_EQ(saved->kvs[0].value, "saved");
  EXPECT_EQ(client->cluster().List()->members.size(), 1u);
  EXPECT_FALSE(client->maintenance().Status(restored->endpoint(0))->is_observer);
  EXPECT_TRUE(client->kv().Put("key", "written").ok());
}

}  // namespace
}  // namespace keel::test
