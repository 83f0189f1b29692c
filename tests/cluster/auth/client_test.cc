// The client library and keelctl against members that demand a login.

#include <pty.h>
#include <unistd.h>

#include <fstream>
#include <future>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "absl/synchronization/blocking_counter.h"
#include "certificate/authority.h"
#include "keel/barrier.h"
#include "keel/double_barrier.h"
#include "keel/election.h"
#include "keel/mutex.h"
#include "keel/queue.h"
#include "keel/rw_mutex.h"
#include "keel/semaphore.h"
#include "keel/task_queue.h"
#include "tests/cluster/auth/auth_fixture.h"

namespace keel::test {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

TEST_F(AuthTest, B097_B107_B113_AClientFollowsAuthenticationOnAndOff) {
  StartCluster(1, {"--bcrypt-cost=4"});
  const auto ann = ClientOf("ann");
  const auto watcher = ann->Watch("a/1", {.start_revision = 1});
  const auto expect_working = [&](const std::string& value) {
    EXPECT_EQ(ann->kv().Put("a/1", value, {}, {.repeat = Repeat::kAlways, .wait_for_ready = true}).status(),
              absl::OkStatus());
    const auto next = watcher->Next(absl::Now() + absl::Seconds(30));
    ASSERT_TRUE(next.ok() && !next->canceled) << next.status();
    EXPECT_EQ(next->events.at(0).kv.value, value);
  };
  expect_working("off");
  EnableAuth();
  expect_working("on");
  EXPECT_TRUE(absl::IsPermissionDenied(ann->kv().Put("b", "").status()));
  Admin("UserChangePassword", "name:'ann' password:'ann-secret'");
  expect_working("new token");
  Admin("AuthDisable");
  Stop();
  Start();
  expect_working("off again");
  Admin("AuthEnable");
  expect_working("on again");
  root_ = LogIn("root");
  Admin("UserChangePassword", "name:'ann' password:'another'");
  EXPECT_THAT(ann->kv().Get("a/1").status().ToString(), HasSubstr("authentication failed"));
  EXPECT_THAT(watcher->Next(absl::Now() + absl::Seconds(30)).status().ToString(), HasSubstr("authentication failed"));
}

TEST_F(AuthTest, TokensAndLocksOutliveTheLeaderThatIssuedThem) {
  Begin(3);
  MakeLeader(*ClientOf("root"), 0);
  const auto ann = ClientOf("ann");
  const auto session = Session::Open(*ann, {.ttl = absl::Seconds(60)});
  ASSERT_TRUE(session.ok()) << session.status();
  Mutex mutex(*ann, **session, "a/lock");
  ASSERT_EQ(mutex.Lock(absl::Now() + absl::Seconds(30)), absl::OkStatus());
  cluster_->Kill(0);
  const auto by_token =
      Client::Create({.endpoints = {cluster_->endpoint(1)}, .timeout = absl::Seconds(30), .token = ann_});
  EXPECT_EQ((*by_token)->kv().Get("a/1").status(), absl::OkStatus());
  const auto done = ann->kv().Commit(mutex.Guard(Txn().Then(Put("a/1", "v"))), {.repeat = Repeat::kAlways});
  EXPECT_TRUE(done.ok() && done->succeeded) << done.status();
  EXPECT_TRUE(
      absl::IsInvalidArgument(Client::Create({.endpoints = {cluster_->endpoint(1)}, .token = ann_ + "\n"}).status()));
}

TEST_F(AuthTest, RecipesWorkWithRightsOnOnePrefix) {
  Begin();
  const auto ann = ClientOf("ann");
  const auto session = *Session::Open(*ann, {.ttl = absl::Seconds(60)});
  const absl::Time deadline = absl::Now() + absl::Minutes(1);
  EXPECT_TRUE(absl::IsPermissionDenied(Mutex(*ann, *session, "b/lock").Lock(deadline)));
  EXPECT_EQ(Election(*ann, *session, "a/election").Campaign("v", deadline), absl::OkStatus());
  EXPECT_EQ(RwMutex(*ann, *session, "a/rw").LockShared(deadline), absl::OkStatus());
  EXPECT_EQ(Semaphore(*ann, *session, "a/semaphore", 2).Acquire(deadline), absl::OkStatus());
  EXPECT_EQ(DoubleBarrier(*ann, *session, "a/double", 1).Enter(deadline), absl::OkStatus());
  EXPECT_EQ(Barrier(*ann, "a/barrier").Hold(deadline), absl::OkStatus());
  Queue queue(*ann, "a/queue");
  EXPECT_EQ(queue.Enqueue("v", deadline), absl::OkStatus());
  EXPECT_EQ(queue.Dequeue(deadline).status(), absl::OkStatus());
  TaskQueue tasks(*ann, *session, "a/tasks");
  EXPECT_EQ(tasks.Add("v", deadline).status(), absl::OkStatus());
  EXPECT_EQ(tasks.Take(deadline).status(), absl::OkStatus());
  EXPECT_EQ(Keelctl({"--user=ann:ann-secret", "lock", "a/lock", "true"}).exit_code, 0);
}

TEST_F(AuthTest, B101_B110_StaleAndExpiredJwtsAreRenewed) {
  ASSERT_TRUE(CreateAuthority(dir_.path(), "keys", 1).ok());
  StartCluster(1, {"--bcrypt-cost=4", "--auth-token=jwt,sign-method=ES256,priv-key=" + dir_.path() + "/ca.key"});
  EnableAuth();
  const auto ann = ClientOf("ann");
  for (int i = 0; i < 5; ++i) {
    [[maybe_unused]] auto change = std::async([&] { Admin("RoleAdd", absl::StrCat("name:'r", i, "'")); });
    for (int put = 0; put < 5; ++put) EXPECT_EQ(ann->kv().Put("a/1", "v").status(), absl::OkStatus());
  }
  EXPECT_EQ(Try(ann_, "Range", "key:'a/1'"), "3 etcdserver: revision of auth store is old");
  ann_ = LogIn("ann");

  Stop();
  cluster_->SetFlags(0, {"--auth-token=jwt,sign-method=ES256,pub-key=" + dir_.path() + "/ca.crt"});
  Start();
  EXPECT_EQ(Try(ann_, "Range", "key:'a/1'"), kAllowed);
  EXPECT_EQ(Try("", "Authenticate", "name:'ann' password:'ann-secret'"),
            "2 auth: token signing attempted with verify-only key");

  Stop();
  cluster_->SetFlags(0, {"--auth-token=jwt,sign-method=ES256,ttl=1s,priv-key=" + dir_.path() + "/ca.key"});
  Start();
  const auto later = ClientOf("ann");
  EXPECT_TRUE(later->kv().Get("a/1").ok());
  ann_ = LogIn("ann");
  ASSERT_TRUE(Eventually([&] { return Try(ann_, "Range", "key:'a/1'") == kBadToken; }));
  EXPECT_TRUE(later->kv().Put("a/1", "v").ok());
}

// The test uses the default bcrypt cost, at which hashing for every login would take ten minutes.
TEST_F(AuthTest, S15_TenThousandLoginsNeedNoLogEntries) {
  StartCluster(1);
  EnableAuth();
  const auto client = ClientOf("root");
  const auto index = [&] { return client->maintenance().Status(cluster_->endpoint(0))->raft_index; };
  const auto before = index();
  std::atomic<int> succeeded = 0;
  for (int round = 0; round < 10; ++round) {
    absl::BlockingCounter pending(1000);
    for (int i = 0; i < 1000; ++i) {
      client->auth().AuthenticateAsync("ann", "ann-secret", {}, [&](const auto& login) {
        succeeded += login.ok() ? 1 : 0;
        pending.DecrementCount();
      });
    }
    pending.Wait();
  }
  EXPECT_EQ(succeeded, 10000);
  EXPECT_EQ(index(), before);
}

TEST_F(AuthTest, S9_B112_ACertificateIsAUserOverGrpcOnly) {
  const std::string dir = dir_.path();
  ASSERT_TRUE(CreateAuthority(dir, "ca", 1).ok());
  for (const char* name : {"n1", "root", "ann"}) ASSERT_TRUE(IssueCertificate(dir, {.name = name, .days = 1}).ok());
  cluster_ = std::make_unique<tools::LocalCluster>(NewCluster({.dir = dir, .members = 1, .tls_dir = dir}));
  const auto as = [&](const std::string& name, std::vector<std::string> args) {
    args.insert(args.end(),
                {"--cacert", dir + "/ca.crt", "--cert", dir + "/" + name + ".crt", "--key", dir + "/" + name + ".key"});
    const tools::CommandResult result = args.front() == "curl" ? Execute(args) : Keelctl(args);
    return result.out + result.err;
  };
  ASSERT_TRUE(cluster_->Start(0).ok());
  as("root", {"endpoint", "health", "--wait=30s"});
  as("root", {"user", "add", "root", "--no-password"});
  as("root", {"user", "add", "ann:pw"});
  ASSERT_EQ(as("root", {"auth", "enable"}), "Authentication Enabled\n");
  EXPECT_EQ(as("root", {"put", "k", "v"}), "OK\n");
  EXPECT_THAT(as("ann", {"put", "k", "v"}), HasSubstr("permission denied"));
  EXPECT_THAT(as("n1", {"member", "list"}), HasSubstr("permission denied")) << "no user";
  EXPECT_THAT(as("root", {"--user=ann:pw", "put", "k", "v"}), HasSubstr("permission denied")) << "the token wins";
  for (const char* version : {"--http1.1", "--http2"}) {
    EXPECT_THAT(as("root", {"curl", "-s", version, "--noproxy", "*", R"(-d{"key":"aw=="})",
                            cluster_->endpoint(0) + "/v3/kv/range"}),
                HasSubstr("CommonName of client sending a request against gateway"));
  }
  Stop();
  cluster_->SetFlags(0, {"--client-cert-auth=false"});
  ASSERT_TRUE(cluster_->Start(0).ok());
  EXPECT_TRUE(Eventually([&] { return absl::StrContains(as("root", {"get", "k"}), "user name is empty"); }));
}

TEST_F(AuthTest, TheExampleOfTheHelpPageWorksAsItStands) {
  StartCluster(1);
  const std::string page = Keelctl({"help", "auth"}).out;
  const std::string example = page.substr(page.find("keelctl user add root"));
  for (const absl::string_view line :
       absl::StrSplit(example.substr(0, example.find("\n\n")), '\n', absl::SkipEmpty())) {
    const std::vector<std::string> words = absl::StrSplit(line.substr(0, line.find('#')), ' ', absl::SkipEmpty());
    const auto result = Keelctl({words.begin() + 1, words.end()}, "typed\r\n");
    EXPECT_EQ(result.exit_code, 0) << line << ": " << result.err;
  }
  EXPECT_EQ(Keelctl({"--user=alice", "--password=typed", "get", "/billing/rate"}).out, "/billing/rate\n7\n");
  EXPECT_THAT(Keelctl({"get", "/billing/rate"}).err, HasSubstr("log in with --user"));
  EXPECT_EQ(Keelctl({"--user=alice:wrong", "get", "k"}).exit_code, 2);
  const auto help = Execute({"env", "KEELCTL_USER=a:hunter2", "KEELCTL_PASSWORD=hunter2", KEELCTL_PATH, "help"});
  EXPECT_THAT(help.out + Keelctl({"--debug", "--user=a:hunter2", "version"}).err, Not(HasSubstr("hunter2")));
}

TEST_F(AuthTest, KeelctlPrintsWhatEtcdctlPrints) {
  Begin();
  std::map<bool, std::string> said;
  for (const bool ours : {false, true}) {
    for (const char* line : {"role add r",
                             "user add u:pw",
                             "user grant-role u r",
                             "role grant-permission r read k",
                             "role grant-permission r write k2 k5",
                             "role grant-permission r readwrite --prefix p/",
                             "role grant-permission r read --from-key z",
                             "role grant-permission r foo k",
                             "role get r",
                             "user get u",
                             "user list",
                             "role list",
                             "user passwd u --interactive=false",
                             "role revoke-permission r k",
                             "role revoke-permission r k2 k5",
                             "role revoke-permission r --from-key z",
                             "user revoke-role u r",
                             "user delete u",
                             "user delete u",
                             "role delete r",
                             "auth disable",
                             "auth enable"}) {
      const std::vector<std::string> words = absl::StrSplit(absl::StrCat("--user=root:root-secret ", line), ' ');
      const tools::CommandResult result = ours ? Keelctl(words, "new\n") : Etcdctl(words, "new\n");
      absl::StrAppend(&said[ours], line, ": ", result.exit_code, " ", result.out);
    }
  }
  EXPECT_THAT(said[true], HasSubstr("\t[p/, p0) (prefix p/)\n"));
  EXPECT_EQ(said[true], said[false]);
}

TEST_F(AuthTest, ThePromptDoesNotEcho) {
  Begin();
  int keyboard = -1;
  int terminal = -1;
  ASSERT_EQ(openpty(&keyboard, &terminal, nullptr, nullptr, nullptr), 0);
  auto process = tools::ChildProcess::Start(
      {.argv = {KEELCTL_PATH, "--endpoints", cluster_->endpoint(0), "--user=ann", "put", "a/1", "v"},
       .output_file = dir_.path() + "/out",
       .stdin_fd = terminal});
  ASSERT_TRUE(process.ok());
  WaitFor("out", "Password: ");
  ASSERT_EQ(write(keyboard, "ann-secret\n", 11), 11);
  EXPECT_EQ(process->Wait(absl::Seconds(30)), 0);
  char echoed[64] = "";
  EXPECT_GT(read(keyboard, echoed, sizeof echoed - 1), 0);
  EXPECT_STREQ(echoed, "\r\n");
  termios after{};
  tcgetattr(terminal, &after);
  EXPECT_NE(after.c_lflag & ECHO, 0u);
  close(terminal);
  close(keyboard);
}

TEST_F(AuthTest, CanNamesTheRole) {
  Begin();
  const auto yes = Keelctl({"--user=ann:ann-secret", "can", "ann", "put", "a/1"});
  EXPECT_EQ(yes.out, "yes: ann may put a/1\n  role app grants [a/, a0) (prefix a/)\n");
  EXPECT_EQ(yes.exit_code, 0);
  const auto no = Keelctl({"--user=root:root-secret", "can", "ann", "get", "a", "b"});
  EXPECT_THAT(no.out, ContainsRegex("^no: .*role app grants only "));
  EXPECT_EQ(no.exit_code, 1);
  EXPECT_THAT(Keelctl({"--user=root:root-secret", "can", "root", "del", "x"}).out,
              HasSubstr("role root grants all keys"));
  EXPECT_EQ(Keelctl({"--user=ann:ann-secret", "can", "root", "del", "x"}).exit_code, 2);
}

TEST_F(AuthTest, TheAuditLogSaysWhoDidWhat) {
  const std::string file = dir_.path() + "/audit";
  Begin(1, {"--audit-log=" + file});
  Try(ann_, "Put", R"(key:'a/\xff\n' value:'a-value')");
  Try(ann_, "Range", "key:'a/1'");
  Try(ann_, "Watch", "create_request{key:'b' range_end:'d'}");
  WaitFor("audit", "Watch");
  std::filesystem::rename(file, file + ".1");
  Try("", "Authenticate", "name:'ann' password:'wrong'");
  Stop();
  EXPECT_THAT(Read("audit"), ContainsRegex(R"("user":"ann","proof":"password".*"outcome":"denied")"));
  EXPECT_THAT(Read("audit.1"), Not(ContainsRegex("a-value|KV/Range")));
  EXPECT_EQ(std::filesystem::status(file).permissions(), std::filesystem::perms(0600));
  const auto filtered = [&](std::vector<std::string> flags) {
    flags.insert(flags.begin(), {"audit", file + ".1", file});
    return Keelctl(flags).out;
  };
  using ::testing::MatchesRegex;
  EXPECT_THAT(filtered({"--by=ann", "--touches=a/", "--prefix"}),
              MatchesRegex(R"([^ ]+Z ok ann 127.0.0.1:[0-9]+ Put write="a/\\xff\\n" revision=2.)"));
  EXPECT_THAT(filtered({"--touches=c", "--outcome=denied", "--since=1h"}),
              MatchesRegex("[^ ]+ denied ann [^ ]+ Watch read=b end=d [^\n]*\n"));
  EXPECT_THAT(filtered({"--rpc=usergrantrole"}), HasSubstr("target_user=ann target_role=app"));
  EXPECT_EQ(filtered({"--until=1h"}), "");
  std::ofstream(file, std::ios::app) << "{\"time\":\n[]\n";
  EXPECT_THAT(Keelctl({"audit", file}).err, HasSubstr("line 2 is no audit record"));
  EXPECT_EQ(Keelctl({"audit", dir_.path()}).exit_code, 6);
}

}  // namespace
}  // namespace keel::test
