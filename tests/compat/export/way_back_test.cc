// Tests moving a real member's snapshot to etcd with the command-line tools.

#include <fstream>

#include "base/random.h"
#include "tests/compat/export/etcd_fixture.h"
#include "tests/compat/upgrade/released.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;

class WayBackTest : public EtcdFixture {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(StartCluster(1, {"--bcrypt-cost=4"}));
    keel_ = Connect();
    endpoint_flag_ = "--endpoints=" + cluster_->endpoint(0);
    ASSERT_TRUE(keel_->kv().Put("first", "v").ok());
  }

  // Returns "keel", "etcd" or "neither", according to the file's magic number.
  std::string FormatOf(const std::string& name) const {
    const std::string file = Read(name);
    if (file.starts_with("KEELSNAP")) return "keel";
    return file.size() > 20 && file.substr(16, 4) == "\xed\xda\x0c\xed" ? "etcd" : "neither";
  }

  // Writes leases, history, deletions and a compaction, with enough data for a bbolt tree of three levels.
  void Fill() {
    Random random(42);
    for (const LeaseId id : kLeases) ASSERT_TRUE(keel_->leases().Grant(absl::Seconds(900), {.id = id}).ok());
    for (int i = 0; i < 60; ++i) {
      Txn txn;
      for (int k = 0; k < 50; ++k) {
        const std::string key = absl::StrCat("key/", i % 8, "/", k);
        const uint64_t what = random.Below(8);
        const std::string value(random.Below(what == 2 ? 6000 : 300), static_cast<char>(random.Next()));
        txn.Then(what == 7 ? Op(Delete(key)) : Op(Put(key, value, {.lease = what < 2 ? kLeases[what] : 0})));
      }
      ASSERT_TRUE(keel_->kv().Commit(txn).ok());
    }
    ASSERT_TRUE(keel_->kv().Put(std::string("\0binary\xff", 8), std::string(1'400'000, 'x')).ok());
    ASSERT_TRUE(keel_->kv().Delete("key/3/", {.prefix = true}).ok());
    ASSERT_TRUE(keel_->kv().Compact(kCompact, {.physical = true}).ok());
  }

  void EnableAuth() {
    Auth& auth = keel_->auth();
    ASSERT_TRUE(auth.AddUser("root", "root-secret").ok());
    ASSERT_TRUE(auth.AddUser("ann", "ann-secret").ok());
    ASSERT_TRUE(auth.AddUser("certified", std::nullopt).ok());
    ASSERT_TRUE(auth.AddRole("app").ok());
    ASSERT_TRUE(auth.GrantPermission("app", Permission::OnPrefix("key/1/")).ok());
    ASSERT_TRUE(auth.GrantPermission("app", {.type = Permission::Type::kRead, .key = "first"}).ok());
    ASSERT_TRUE(auth.GrantRole("root", "root").ok());
    ASSERT_TRUE(auth.GrantRole("ann", "app").ok());
    ASSERT_TRUE(auth.Enable().ok());
    keel_ = LogIn(cluster_->endpoint(0), "root", "root-secret");
  }

  void ExpectSameKeysAndLeases(Client& other, const std::string& endpoint) {
    const int64_t current = keel_->kv().Get("first").value().header.revision;
    for (int64_t revision = kCompact - 1; revision <= current + 1; ++revision) {
      ASSERT_EQ(PairsAt(other, revision), PairsAt(*keel_, revision)) << "at revision " << revision;
    }
    for (const int64_t revision : {kCompact + 1, current}) {
      EXPECT_EQ(other.maintenance().HashKv(endpoint, revision).value().hash,
                keel_->maintenance().HashKv(cluster_->endpoint(0), revision).value().hash);
    }
    EXPECT_EQ(Events(other, current), Events(*keel_, current));
    for (const LeaseId id : kLeases) {
      const auto lease = other.leases().TimeToLive(id, {.keys = true}).value();
      EXPECT_EQ(lease.granted_ttl_seconds, 900);
      EXPECT_THAT(lease.keys,
                  testing::UnorderedElementsAreArray(keel_->leases().TimeToLive(id, {.keys = true}).value().keys));
    }
  }

  void ExpectSameUsers(const std::string& endpoint) {
    const std::unique_ptr<Client> root = LogIn(endpoint, "root", "root-secret");
    EXPECT_THAT(root->auth().ListUsers().value().names, testing::ElementsAre("ann", "certified", "root"));
    EXPECT_EQ(root->auth().GetRole("app").value().permissions, keel_->auth().GetRole("app").value().permissions);
    const std::unique_ptr<Client> anonymous = Connect(endpoint);
    EXPECT_TRUE(Refuses(*anonymous));
    EXPECT_THAT(anonymous->auth().Authenticate("ann", "wrong").status().message(), HasSubstr("authentication failed"));
    EXPECT_FALSE(anonymous->auth().Authenticate("certified", "").ok());
    const std::unique_ptr<Client> ann = LogIn(endpoint, "ann", "ann-secret");
    EXPECT_TRUE(ann->kv().Get("first").ok());
    EXPECT_TRUE(ann->kv().Put("key/1/new", "v").ok());
    EXPECT_EQ(ann->kv().Put("first", "v").status().message(), "etcdserver: permission denied");
  }

  // Returns the events that a watch sees from the compact revision up to `last`.
  static std::vector<std::string> Events(Client& client, int64_t last) {
    const auto watcher = client.Watch("key/", {.prefix = true, .start_revision = kCompact});
    std::vector<std::string> events;
    for (int64_t seen = 0; seen < last;) {
      const auto response = watcher->Next().value();
      for (const Event& event : response.events) {
        const KeyValue& kv = event.kv;
        events.push_back(PairText(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease));
        seen = kv.mod_revision;
      }
    }
    return events;
  }

  static constexpr LeaseId kLeases[] = {7, 0x7fffffff00000001};
  static constexpr int64_t kCompact = 45;

  std::unique_ptr<Client> keel_;
  std::string endpoint_flag_;
};

TEST_F(WayBackTest, EtcdServesWhatEtcdctlSaved) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_NO_FATAL_FAILURE(EnableAuth());
  RunProgramOk({"etcdctl", endpoint_flag_, "--user=root:root-secret", "snapshot", "save", File("etcd.db")});
  EXPECT_EQ(StatusRevision(File("etcd.db")), 64);
  ASSERT_NO_FATAL_FAILURE(StartEtcd(File("etcd.db")));
  std::unique_ptr<Client> etcd = LogIn(etcd_endpoint_, "root", "root-secret");
  ExpectSameKeysAndLeases(*etcd, etcd_endpoint_);
  ExpectSameUsers(etcd_endpoint_);

  // Change both stores alike, which makes etcd's bbolt free, merge and split the pages that Keel wrote.
  ASSERT_TRUE(keel_->kv().Put("key/1/new", "v").ok());  // Repeat the write that ExpectSameUsers() made in etcd.
  for (Client* client : {keel_.get(), etcd.get()}) {
    ASSERT_TRUE(client->leases().Revoke(kLeases[1]).ok());
    ASSERT_TRUE(client->kv().Delete("key/5/", {.prefix = true}).ok());
    ASSERT_TRUE(client->auth().ChangePassword("ann", "new-secret").ok());
    ASSERT_TRUE(client->kv().Compact(client->kv().Put("last", "v").value().header.revision, {.physical = true}).ok());
  }
  EXPECT_EQ(PairsAt(*etcd, 0), PairsAt(*keel_, 0));
  RunProgramOk(
      {"etcdctl", "--endpoints=" + etcd_endpoint_, "--user=root:root-secret", "snapshot", "save", File("2.db")});
  EXPECT_EQ(StatusRevision(File("2.db")), 68);
  ASSERT_TRUE(etcd->maintenance().Defragment(etcd_endpoint_).ok());
  ASSERT_NO_FATAL_FAILURE(RestartEtcd());
  etcd = LogIn(etcd_endpoint_, "root", "root-secret");
  EXPECT_EQ(PairsAt(*etcd, 0), PairsAt(*keel_, 0));
  EXPECT_TRUE(LogIn(etcd_endpoint_, "ann", "new-secret")->kv().Get("first").ok());
}

TEST_F(WayBackTest, KeelRestoresWhatEtcdctlSaved) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  ASSERT_NO_FATAL_FAILURE(EnableAuth());
  RunProgramOk({"etcdctl", endpoint_flag_, "--user=root:root-secret", "snapshot", "save", File("etcd.db")});
  std::filesystem::create_directory(File("new"));
  tools::LocalCluster restored = NewCluster({.dir = File("new"), .members = 1});
  RunProgramOk({KEELCTL_PATH, "snapshot", "restore", File("etcd.db"), "--name=n1", "--data-dir=" + restored.data_dir(0),
                "--initial-cluster=n1=" + restored.peer_url(0),
                "--initial-advertise-peer-urls=" + restored.peer_url(0)});
  ASSERT_TRUE(restored.StartAll().ok());
  const std::unique_ptr<Client> client = LogIn(restored.endpoint(0), "root", "root-secret");
  ASSERT_TRUE(Eventually([&] { return client->kv().Get("first").ok(); })) << restored.LogTails();
  ExpectSameKeysAndLeases(*client, restored.endpoint(0));
  ExpectSameUsers(restored.endpoint(0));
}

TEST_F(WayBackTest, ASnapshotIsOfTheMomentOfItsFirstPiece) {
  // This is more data than the flow-control windows between client and member hold.
  for (int i = 0; i < 24; ++i) ASSERT_TRUE(keel_->kv().Put(absl::StrCat("key", i), std::string(1 << 20, 'x')).ok());
  ASSERT_TRUE(keel_->leases().Grant(absl::Seconds(900), {.id = 7}).ok());
  ASSERT_TRUE(keel_->maintenance().SaveEtcdSnapshot("", File("quiet.db")).ok());
  bool has_changed = false;
  const auto saved = keel_->maintenance().SaveEtcdSnapshot("", File("busy.db"), [&](uint64_t, uint64_t) {
    if (std::exchange(has_changed, true)) return;
    const std::unique_ptr<Client> other = Connect();
    EXPECT_TRUE(other->leases().Revoke(7).ok());
    EXPECT_TRUE(other->kv().Delete("key", {.prefix = true}).ok());
    EXPECT_TRUE(other->kv().Compact(other->kv().Put("last", "v").value().header.revision, {.physical = true}).ok());
  });
  ASSERT_TRUE(saved.ok()) << saved.status();
  EXPECT_TRUE(saved->is_etcd_database);
  EXPECT_TRUE(has_changed);
  EXPECT_TRUE(Read("busy.db") == Read("quiet.db"));
}

TEST_F(WayBackTest, KeelctlSavesKeelsFormatUnlessAskedOrCalledEtcdctl) {
  std::filesystem::create_symlink(KEELCTL_PATH, File("etcdctl"));
  const auto saves = [this](const std::string& program, const std::vector<std::string>& flags) {
    std::vector<std::string> argv = {program, endpoint_flag_, "snapshot", "save", File("saved")};
    argv.insert(argv.end(), flags.begin(), flags.end());
    RunProgramOk(argv);
    return FormatOf("saved");
  };
  EXPECT_EQ(saves(KEELCTL_PATH, {}), "keel");
  EXPECT_EQ(saves(KEELCTL_PATH, {"--format=etcd"}), "etcd");
  EXPECT_EQ(saves(File("etcdctl"), {"--format=keel"}), "keel");
  EXPECT_EQ(saves(File("etcdctl"), {}), "etcd");
  EXPECT_NE(RunProgram({KEELCTL_PATH, endpoint_flag_, "snapshot", "save", File("no"), "--format=zip"}).exit_code, 0);
  EXPECT_FALSE(std::filesystem::exists(File("no")));
}

TEST_F(WayBackTest, ExportGivesTheFileThatTheMemberSends) {
  ASSERT_NO_FATAL_FAILURE(Fill());
  RunProgramOk({KEELCTL_PATH, endpoint_flag_, "snapshot", "save", File("backup")});
  RunProgramOk({"etcdctl", endpoint_flag_, "snapshot", "save", File("sent.db")});
  EXPECT_EQ(RunProgramOk({KEELCTL_PATH, "snapshot", "export-etcd", File("backup"), File("exported.db")}),
            absl::StrCat("Snapshot saved at ", File("exported.db"), "\n"));
  EXPECT_TRUE(Read("exported.db") == Read("sent.db"));
  EXPECT_TRUE(RunProgramOk({"sh", "-c", "cat $1 | $0 snapshot export-etcd - -", KEELCTL_PATH, File("backup")}) ==
              Read("sent.db"));
}

TEST_F(WayBackTest, ARefusedExportChangesNothing) {
  RunProgramOk({KEELCTL_PATH, endpoint_flag_, "snapshot", "save", File("backup")});
  RunProgramOk({"etcdctl", endpoint_flag_, "snapshot", "save", File("etcd.db")});
  const std::string backup = Read("backup");
  std::ofstream(File("cut")) << backup.substr(0, 1024);
  std::ofstream(File("damaged")) << backup.substr(0, 1000) << static_cast<char>(~backup[1000]) << backup.substr(1001);
  std::ofstream(File("unhashed")) << backup.substr(0, backup.size() - 32);
  std::ofstream(File("out")) << "older";
  std::filesystem::create_directory(File("tmp"));
  const auto run = [this](std::vector<std::string> args) {
    args.insert(args.begin(), {"env", "TMPDIR=" + File("tmp"), KEELCTL_PATH, "snapshot", "export-etcd"});
    const tools::CommandResult result = RunProgram(args);
    EXPECT_TRUE(std::filesystem::is_empty(File("tmp")));
    EXPECT_FALSE(std::filesystem::exists(File("out.part")));
    return absl::StrCat(result.exit_code, " ", result.err);
  };
  const auto refused = [](const std::string& text) { return AllOf(testing::StartsWith("1 Error: "), HasSubstr(text)); };
  EXPECT_THAT(run({File("missing"), File("out")}), refused("No such file"));
  EXPECT_THAT(run({File("etcd.db"), File("out")}), refused("etcd.db: this is no backup in Keel's format"));
  EXPECT_THAT(run({File("cut"), File("out")}), refused("cut: the backup is cut short"));
  EXPECT_THAT(run({File("damaged"), File("out")}), refused("damaged: expected sha256"));
  EXPECT_THAT(run({File("damaged"), File("out"), "--skip-hash-check"}), refused("is damaged at offset"));
  EXPECT_THAT(run({File("unhashed"), File("out")}), refused("--skip-hash-check"));
  EXPECT_THAT(run({File("backup"), File("backup")}), refused("is the backup itself"));
  EXPECT_THAT(run({File("backup"), File("tmp")}), refused("is a directory"));
  EXPECT_THAT(run({File("backup"), "/dev/full"}), refused("No space left"));
  EXPECT_EQ(Read("out"), "older");
  EXPECT_TRUE(Read("backup") == backup);
  EXPECT_EQ(run({File("unhashed"), File("out"), "--skip-hash-check"}), "0 ");
  EXPECT_EQ(FormatOf("out"), "etcd");
}

// Uses the programs of Keel's first release, which know only Keel's own snapshot format.
class FirstReleaseTest : public WayBackTest {
 protected:
  void SetUp() override {
    if (ReleasedDir().empty()) GTEST_SKIP() << "there are no released programs: see tests/compat/upgrade/released.h";
    for (const std::string name : {"keeld", "keelctl", "backup"}) {
      RunProgramOk({"zstd", "-d", "-q", "-o", File(name), absl::StrCat(ReleasedDir(), "/e040515/", name, ".zst")});
      std::filesystem::permissions(File(name), std::filesystem::perms::owner_all);
    }
    const tools::CommandResult ran = RunProgram({File("keelctl"), "version"});
    if (ran.exit_code != 0) GTEST_SKIP() << "built for another system: " << ran.err;
    WayBackTest::SetUp();
  }
};

TEST_F(FirstReleaseTest, ItsKeelctlRestoresWhatItSavesFromANewMember) {
  RunProgramOk({File("keelctl"), endpoint_flag_, "snapshot", "save", File("saved")});
  EXPECT_EQ(FormatOf("saved"), "keel");
  EXPECT_THAT(RunProgram({File("keelctl"), "snapshot", "restore", File("saved"), "--data-dir=" + File("new")}).err,
              HasSubstr("restored 1 keys"));
}

TEST_F(FirstReleaseTest, WhoAsksItsMemberForEtcdsFormatIsToldToExport) {
  std::filesystem::create_directory(File("old"));
  cluster_ =
      std::make_unique<tools::LocalCluster>(NewCluster({.keeld = File("keeld"), .dir = File("old"), .members = 1}));
  ASSERT_TRUE(cluster_->StartAll().ok());
  ASSERT_NO_FATAL_FAILURE(WaitHealthy());
  const std::string endpoint = "--endpoints=" + cluster_->endpoint(0);
  const auto asked = RunProgram({KEELCTL_PATH, endpoint, "snapshot", "save", File("asked"), "--format=etcd"});
  EXPECT_EQ(asked.exit_code, 1);
  EXPECT_THAT(asked.err, HasSubstr("keelctl snapshot export-etcd"));
  std::filesystem::create_symlink(KEELCTL_PATH, File("etcdctl"));
  const auto script = RunProgram({File("etcdctl"), endpoint, "snapshot", "save", File("saved")});
  EXPECT_EQ(script.exit_code, 0);
  EXPECT_THAT(script.err, HasSubstr("keelctl snapshot export-etcd"));
  EXPECT_EQ(FormatOf("saved"), "keel");
}

TEST_F(FirstReleaseTest, EtcdServesItsBackup) {
  const auto facts =
      nlohmann::json::parse(RunProgramOk({KEELCTL_PATH, "snapshot", "status", File("backup"), "-wjson"}));
  RunProgramOk({KEELCTL_PATH, "snapshot", "export-etcd", File("backup"), File("etcd.db")});
  EXPECT_EQ(StatusRevision(File("etcd.db")), facts["revision"]);
  ASSERT_NO_FATAL_FAILURE(StartEtcd(File("etcd.db")));
  const std::unique_ptr<Client> etcd = Connect(etcd_endpoint_);
  EXPECT_EQ(PairsAt(*etcd, 0).size(), facts["totalKey"]);
  EXPECT_EQ(etcd->maintenance().HashKv(etcd_endpoint_).value().hash, facts["hash"]);
}

}  // namespace
}  // namespace keel::test
