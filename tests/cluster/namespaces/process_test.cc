// Namespaces on real members, through keelctl, the client library and the JSON gateway.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"

namespace keel::test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

class NamespaceClusterTest : public ClusterTest {
 protected:
  // Returns the command's stdout and stderr, after "exit N: " if it fails.
  static std::string Execute(std::vector<std::string> argv) {
    const auto result = tools::RunCommand({.argv = std::move(argv)}, absl::Seconds(120));
    if (!result.ok()) return result.status().ToString();
    return (result->exit_code == 0 ? "" : absl::StrCat("exit ", result->exit_code, ": ")) + result->out + result->err;
  }
  std::string Keelctl(std::vector<std::string> args) {
    args.insert(args.begin(), {KEELCTL_PATH, "--endpoints=" + cluster_->endpoints(), "--command-timeout=30s"});
    return Execute(std::move(args));
  }
  // Posts to the first member, and returns the answer's body followed by its status.
  std::string Post(const std::string& path, const std::string& json) {
    return Execute(
        {"curl", "-s", "-w%{http_code}", "--noproxy", "*", "-d", json, "http://" + cluster_->endpoint(0) + path});
  }
  // Repeats `ask` until its answer holds `text`.
  static bool EventuallySays(const std::string& text, const std::function<std::string()>& ask) {
    return Eventually([&] { return ask().find(text) != std::string::npos; });
  }

  // Recreates the only member's data directory with the keelctl command in `restore`.
  void Restore(std::vector<std::string> restore) {
    cluster_->Kill(0);
    std::filesystem::remove_all(cluster_->data_dir(0));
    for (const std::string& flag : cluster_->Flags(0)) {
      const bool is_initial = flag.starts_with("--initial-") && !flag.starts_with("--initial-cluster-state");
      if (is_initial || flag.starts_with("--name") || flag.starts_with("--data-dir")) restore.push_back(flag);
    }
    restore.insert(restore.begin(), KEELCTL_PATH);
    ASSERT_THAT(Execute(restore), Not(HasSubstr("exit ")));
    ASSERT_TRUE(cluster_->StartAll().ok());
    WaitHealthy();
  }
};

TEST_F(NamespaceClusterTest, LimitsOfKeysHoldAtEveryMemberAndAcrossAKill) {
  StartCluster(3);
  const std::unique_ptr<Client> client = Connect();
  for (int batch = 0; batch < 50; ++batch) {
    Txn txn;
    for (int i = 0; i < 100; ++i) txn.Then(Put(absl::StrCat("/a/", 1000 + 100 * batch + i), "abc"));
    ASSERT_TRUE(client->kv().Commit(txn).ok());
  }
  EXPECT_EQ(Keelctl({"namespace", "list"}), "No namespaces.\n");
  EXPECT_THAT(Keelctl({"namespace", "set", "/a/", "--max-keys=4000", "--max-bytes=1MB", "--owner=user:ann"}),
              AllOf(HasSubstr("Bytes:       50 kB of 1.0 MB (5%)\nKeys:        5000 of 4000 (125%)\n"),
                    HasSubstr("holds 5000 keys, 1000 over its limit of 4000. Nothing is deleted")));
  cluster_->Kill(0);
  ASSERT_TRUE(cluster_->Start(0).ok());
  WaitHealthy();

  const std::string refusal = "(owner user:ann) would exceed its limit of 4000 keys by 1001";
  for (int member = 0; member < 3; ++member) {
    const absl::Status put = Connect(cluster_->endpoint(member))->kv().Put("/a/new", "").status();
    EXPECT_TRUE(absl::IsResourceExhausted(put)) << put;
    EXPECT_THAT(std::string(put.message()), HasSubstr(refusal));
    // There was only one refusal, so the client has not retried.
    EXPECT_THAT(HttpGet(member, "/metrics").second,
                AllOf(HasSubstr("keel_namespace_refused_total{limit=\"keys\",prefix=\"/a/\"} 1\n"),
                      HasSubstr("keel_namespace_bytes{prefix=\"/a/\"} 50000\n")));
  }
  EXPECT_THAT(Keelctl({"lock", "/a/lock", "--", "true"}), AllOf(HasSubstr("exit 1"), HasSubstr(refusal)));
  for (const char* path : {"/v3/lock/lock", "/v3/election/campaign"}) {
    EXPECT_THAT(Post(path, R"({"name":"L2EvbA=="})"), AllOf(HasSubstr(refusal), ::testing::EndsWith("429")));
  }
  EXPECT_TRUE(EventuallySays("found 0 leases", [&] { return Keelctl({"lease", "list"}); }));
  EXPECT_EQ(Keelctl({"put", "/b", "x"}), "OK\n");

  EXPECT_THAT(Keelctl({"namespace", "set", "/a/", "--max-keys=0"}), HasSubstr("Keys:        5000, no limit"));
  EXPECT_EQ(Keelctl({"put", "/a/new", "x"}), "OK\n");
  EXPECT_THAT(Keelctl({"namespace", "list", "-w=json"}),
              HasSubstr(R"("owner":"user:ann","bytes":{"used":50007,"limit":1000000,)"));
  EXPECT_THAT(Keelctl({"top", "--once", "--interval=100ms", "--sort=bytes"}), HasSubstr("50 kB of 1.0 MB (5%)"));
  EXPECT_THAT(Keelctl({"namespace", "set", "/a/", "--max-bytes=lots"}), HasSubstr("exit 128: Error: --max-bytes"));
  EXPECT_THAT(Keelctl({"downgrade", "validate", "0.1"}), HasSubstr("remove all namespaces"));
  ExpectSameState(*Connect());
  EXPECT_EQ(Keelctl({"namespace", "remove", "/a/"}), "Namespace /a/ removed; its keys stay\n");
  EXPECT_THAT(Keelctl({"namespace", "show", "/a/"}), HasSubstr("exit 1: Error: keel: there is no namespace"));
  EXPECT_EQ(Keelctl({"get", "/a/new"}), "/a/new\nx\n");
}

TEST_F(NamespaceClusterTest, RatesRefuseRequestsAndWatchesButNoRenewalsOrNeighbours) {
  StartCluster(1);
  const std::unique_ptr<Client> client = Connect();
  const auto lease = client->leases().Grant(absl::Seconds(600));
  ASSERT_TRUE(lease.ok());
  ASSERT_TRUE(client->kv().Put("/a/k", "v", {.lease = lease->id}).ok());
  ASSERT_TRUE(client->namespaces().Set("/a/", {.requests_per_second = 1, .watches_per_second = 1}).ok());

  const std::string too_many = "exceeds its limit of 1 requests per second";
  EXPECT_TRUE(EventuallySays(too_many, [&] { return client->kv().Get("/a/", {.prefix = true}).status().ToString(); }));
  EXPECT_TRUE(EventuallySays(too_many, [&] { return Post("/v3/kv/range", R"({"key":"L2Evaw=="})"); }));
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(client->kv().Put("/b/k", "v").ok());
    ASSERT_TRUE(client->leases().KeepAliveOnce(lease->id).ok());
  }
  absl::Status ended;
  EXPECT_TRUE(Eventually([&] {
    const auto watcher = client->Watch("/a/k", {.created_notify = true});
    const absl::StatusOr<WatchResponse> first = watcher->Next();
    ended = first.ok() && first->canceled ? watcher->Next().status() : first.status();
    return !ended.ok();
  }));
  EXPECT_TRUE(absl::IsResourceExhausted(ended)) << ended;
  EXPECT_THAT(std::string(ended.message()), HasSubstr("limit of 1 watches per second"));
}

TEST_F(NamespaceClusterTest, HistoryIsShorterOrLongerThanTheStores) {
  StartCluster(3, {"--auto-compaction-retention=1s", "--corrupt-check-time=200ms", "--compact-hash-check-time=200ms"});
  const std::unique_ptr<Client> client = Connect();
  ASSERT_TRUE(client->namespaces().Set("/long/", {.history = absl::Hours(1)}).ok());
  const auto first = client->kv().Commit(Txn().Then(Put("/long/k", "1"), Put("/rest", "1")));
  ASSERT_TRUE(first.ok());
  const auto read_first = [&](const char* key) {
    EXPECT_TRUE(client->kv().Commit(Txn().Then(Put("/long/k", "later"), Put("/rest", "later"))).ok());
    const auto got = client->kv().Get(key, {.revision = first->header.revision});
    return got.ok() ? got->kvs.at(0).value : std::string(got.status().message());
  };
  EXPECT_TRUE(EventuallySays("has been compacted", [&] { return read_first("/rest"); }));
  EXPECT_EQ(read_first("/long/k"), "1");

  ASSERT_TRUE(client->namespaces().Set("/long/", {.history = absl::Seconds(1)}).ok());
  EXPECT_TRUE(EventuallySays("has been compacted", [&] { return read_first("/long/k"); }));
  const auto shown = client->namespaces().Get("/long/");
  ASSERT_TRUE(shown.ok());
  EXPECT_GT(shown->status.compact_revision, first->header.revision);
  ExpectSameState(*client);
  EXPECT_EQ(Keelctl({"alarm", "list"}), "");
}

TEST_F(NamespaceClusterTest, OnlyRootChangesNamespacesAndOwnersSeeTheirOwn) {
  StartCluster(1, {"--bcrypt-cost=4", "--audit-log=" + dir_.path() + "/audit"});
  Keelctl({"namespace", "set", "/by-user/", "--owner=user:ann"});
  Keelctl({"namespace", "set", "/by-role/", "--owner=role:app"});
  for (const std::vector<std::string>& args :
       std::vector<std::vector<std::string>>{{"user", "add", "root:pw"},
                                             {"user", "add", "ann:pw"},
                                             {"role", "add", "app"},
                                             {"user", "grant-role", "ann", "app"},
                                             {"auth", "enable"}}) {
    ASSERT_THAT(Keelctl(args), Not(HasSubstr("exit ")));
  }
  EXPECT_THAT(Keelctl({"--user=root:pw", "namespace", "set", "/foreign/"}), HasSubstr("Owner:       none"));
  EXPECT_THAT(Keelctl({"--user=ann:pw", "namespace", "list"}),
              AllOf(HasSubstr("/by-user/"), HasSubstr("/by-role/"), Not(HasSubstr("/foreign/"))));
  EXPECT_THAT(Keelctl({"--user=root:pw", "namespace", "list"}), HasSubstr("/foreign/"));
  EXPECT_THAT(Keelctl({"--user=ann:pw", "namespace", "show", "/foreign/"}), HasSubstr("there is no namespace"));
  for (const char* change : {"set", "remove"}) {
    EXPECT_THAT(Keelctl({"--user=ann:pw", "namespace", change, "/by-user/"}), HasSubstr("permission denied"));
  }
  WaitFor("audit", "NamespaceRemove");
  EXPECT_THAT(Read("audit"), AllOf(HasSubstr("NamespaceSet"), HasSubstr("/foreign/")));
}

TEST_F(NamespaceClusterTest, BackupsAndArchivesBringNamespacesBack) {
  const std::string archive = dir_.path() + "/archive";
  const std::string backup = dir_.path() + "/backup";
  StartCluster(1, {"--archive-dir=" + archive, "--archive-interval=100ms"});
  const auto await_archived = [&] {
    return EventuallySays("keel_archive_lag_seconds 0\n", [&] { return HttpGet(0, "/metrics").second; });
  };
  ASSERT_TRUE(await_archived());
  Keelctl({"namespace", "set", "/a/", "--max-keys=2", "--history=1s"});
  for (const char* value : {"1", "2", "3"}) Keelctl({"put", "/a/1", value});
  ASSERT_TRUE(EventuallySays("from revision 4", [&] { return Keelctl({"namespace", "show", "/a/"}); }));
  Keelctl({"snapshot", "save", backup});
  Keelctl({"put", "/a/2", "x"});
  EXPECT_THAT(Keelctl({"put", "/a/3", "x"}), HasSubstr("limit of 2 keys by 1"));
  ASSERT_TRUE(await_archived());

  ASSERT_NO_FATAL_FAILURE(Restore({"restore", "--from", archive}));
  EXPECT_THAT(Keelctl({"namespace", "show", "/a/"}), HasSubstr("Keys:        2 of 2"));
  ASSERT_NO_FATAL_FAILURE(Restore({"snapshot", "restore", backup}));
  EXPECT_THAT(Keelctl({"namespace", "show", "/a/"}), HasSubstr("Keys:        1 of 2"));
  EXPECT_THAT(Keelctl({"get", "/a/1", "--rev=3"}), HasSubstr("has been compacted"));
}

}  // namespace
}  // namespace keel::test
