// Holders of every recipe find out that their grant was taken away.

#include <filesystem>

#include "keel/election.h"
#include "keel/rw_mutex.h"
#include "keel/semaphore.h"
#include "keel/task_queue.h"
#include "tests/cluster/library/fixture.h"
#include "tests/support/members.h"
#include "tests/support/read_probe.h"
#include "tests/support/temp_dir.h"
#include "tools/local_cluster/metric.h"

namespace keel::library_test {
namespace {

// Has one object of each recipe below "held/". The session is so long that no renewal falls into a test.
struct Holders {
  static constexpr int kAll = 5;

  void TakeAll() {
    ASSERT_TRUE(mutex.Lock().ok() && rw_mutex.LockShared().ok() && semaphore.Acquire().ok());
    ASSERT_TRUE(election.Campaign("me").ok() && tasks.Add("task").ok());
    task = std::make_unique<Task>(tasks.Take().value());
    ASSERT_EQ(count(), kAll);
  }
  int count() const { return mutex.held() + rw_mutex.held() + semaphore.held() + election.is_leader() + task->held(); }
  bool AwaitLoss() const {
    return Eventually([this] { return count() == 0; });
  }

  Client& client;
  std::unique_ptr<Session> session =
      Session::Open(client, {.ttl = absl::Hours(1), .timeout = absl::Minutes(1)}).value();
  Mutex mutex{client, *session, "held/mutex"};
  RwMutex rw_mutex{client, *session, "held/rw"};
  Semaphore semaphore{client, *session, "held/semaphore", 1};
  Election election{client, *session, "held/election"};
  TaskQueue tasks{client, *session, "held/tasks"};
  std::unique_ptr<Task> task;
};

bool AwaitWatchers(const std::string& endpoint, int count) {
  return Eventually(
      [&] { return tools::ReadMetric(endpoint, "etcd_debugging_mvcc_watcher_total").value_or(-1) == count; });
}

TEST_F(LibraryTest, HoldersLearnThatTheirKeysWereDeletedAndCanHoldAgain) {
  Holders holders{*client};
  for (const bool is_watching : {false, true}) {
    holders.TakeAll();
    ASSERT_TRUE(!is_watching || AwaitWatchers(member->endpoint(), Holders::kAll));
    ASSERT_TRUE(client->kv().Delete("held/", {.prefix = true}).ok());
    ASSERT_TRUE(holders.AwaitLoss());
    EXPECT_TRUE(holders.session->alive());
    EXPECT_EQ(holders.task->Complete().code(), StatusCode::kFailedPrecondition);
    EXPECT_TRUE(AwaitWatchers(member->endpoint(), 0));
  }
}

TEST_F(LibraryTest, ADeletedTaskDoesNotPassForCompletedAfterADoubtfulAttempt) {
  TaskQueue tasks(*client, *session, "tasks");
  ASSERT_TRUE(client->kv().Put("input", "").ok());
  const std::pair<Op, StatusCode> results[] = {{Put("result", ""), StatusCode::kFailedPrecondition},
                                               {Delete("in", {.prefix = true}), StatusCode::kFailedPrecondition},
                                               {Txn().Then(Put("result", "")), StatusCode::kUnknown}};
  for (const auto& [result, code] : results) {
    ASSERT_TRUE(tasks.Add("task").ok());
    Task task = tasks.Take().value();
    // A full store may execute a write and answer with this code, so it leaves the outcome open.
    ASSERT_EQ(task.Complete({result, Get(std::string(3 << 20, 'k'))}).code(), StatusCode::kResourceExhausted);
    ASSERT_TRUE(client->kv().Delete("tasks/", {.prefix = true}).ok());
    EXPECT_EQ(task.Complete({result}).code(), code);
  }
}

TEST_F(LibraryTest, HoldersOutlastARestartAndLearnThatTheirLeaseWasRevoked) {
  std::atomic<int> answers = 0;
  const auto observed = Connect({.on_call = [&](const CallReport& call) { answers += call.status.ok(); }});
  Holders holders{*observed};
  holders.TakeAll();
  ASSERT_TRUE(client->kv().Compact(client->kv().Put("k", "").value().header.revision).ok());
  ASSERT_TRUE(AwaitWatchers(member->endpoint(), Holders::kAll));
  answers = 0;
  ASSERT_EQ(member->Restart(), OkStatus());
  ASSERT_TRUE(Eventually([&] { return answers >= Holders::kAll; }));
  ASSERT_TRUE(AwaitWatchers(member->endpoint(), Holders::kAll));
  EXPECT_EQ(holders.count(), Holders::kAll);
  ASSERT_EQ(member->ExpireLease(holders.session->lease()), OkStatus());
  EXPECT_TRUE(holders.session->WaitUntilLost(absl::Now() + absl::Minutes(1)));
  EXPECT_EQ(holders.count(), 0);
}

// The parameter has the flags of the restore.
class RollbackTest : public ::testing::TestWithParam<std::vector<std::string>> {
 protected:
  void Restore() {
    cluster.Kill(0);
    std::filesystem::remove_all(cluster.data_dir(0));
    std::vector<std::string> argv = {KEELCTL_PATH,
                                     "snapshot",
                                     "restore",
                                     backup,
                                     "--name=" + cluster.name(0),
                                     "--data-dir=" + cluster.data_dir(0),
                                     "--initial-cluster=" + cluster.name(0) + "=" + cluster.peer_url(0),
                                     "--initial-advertise-peer-urls=" + cluster.peer_url(0)};
    argv.insert(argv.end(), GetParam().begin(), GetParam().end());
    ASSERT_EQ(tools::RunCommand({.argv = argv}).value().exit_code, 0);
    ASSERT_EQ(StartMembers(cluster, ReadProbe()), OkStatus());
  }

  TempDir dir;
  std::string backup = std::filesystem::path(dir.path()) / "backup";
  tools::LocalCluster cluster = NewCluster({.dir = dir.path(), .members = 1});
};

TEST_P(RollbackTest, HoldersLearnThatARestoreUndidTheirGrants) {
  ASSERT_EQ(StartMembers(cluster, ReadProbe()), OkStatus());
  const auto client = Client::Create({.endpoints = {cluster.endpoint(0)},
                                      .timeout = absl::Minutes(1),
                                      .key_prefix = "app/",
                                      .monotonic_reads = true})
                          .value();
  Holders holders{*client};
  // The backup has the key of `second`, but as that of a waiter.
  Mutex first(*client, *holders.session, "l"), second(*client, *holders.session, "l");
  ASSERT_EQ(first.Lock(), OkStatus());
  Future<absl::Status> waiting = CoClient(*client).Lock(second);
  ASSERT_TRUE(Eventually([&] { return ReadLockQueue(*client, "l").value().size() == 2; }));
  ASSERT_TRUE(client->maintenance().SaveSnapshot(cluster.endpoint(0), backup).ok());
  ASSERT_TRUE(first.Unlock().ok() && waiting.Wait().ok());
  holders.TakeAll();
  ASSERT_TRUE(AwaitWatchers(cluster.endpoint(0), Holders::kAll + 1));

  ASSERT_NO_FATAL_FAILURE(Restore());

  EXPECT_TRUE(holders.AwaitLoss());
  EXPECT_TRUE(Eventually([&] { return !second.held(); }));
  EXPECT_TRUE(client->kv().Commit(second.Guard(Txn())).value().lock_lost);
}

INSTANTIATE_TEST_SUITE_P(Revisions, RollbackTest,
                         ::testing::Values(std::vector<std::string>{},
                                           std::vector<std::string>{"--bump-revision=1000000000", "--mark-compacted"}),
                         [](const auto& flags) { return flags.param.empty() ? "Kept" : "Bumped"; });

}  // namespace
}  // namespace keel::library_test
