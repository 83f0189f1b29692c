#include <arpa/inet.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "certificate/authority.h"
#include "keel/service_registry.h"
#include "tests/cluster/services/keelctl_fixture.h"
#include "tools/keelctl/service/health_check.h"

namespace keel::test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Reserves a loopback port that never answers.
class SilentPort {
 public:
  SilentPort() : fd_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    KEEL_CHECK(fd_ >= 0);
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    EXPECT_EQ(bind(fd_, reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(getsockname(fd_, reinterpret_cast<sockaddr*>(&address), &size), 0);
    target = absl::StrCat("127.0.0.1:", ntohs(address.sin_port));
  }
  ~SilentPort() { close(fd_); }
  void Listen() const { EXPECT_EQ(listen(fd_, 8), 0); }

  std::string target;

 private:
  const int fd_;
};

class ServiceTest : public KeelctlFixture {
 protected:
  tools::ChildProcess RunWeb(int port, std::vector<std::string> more = {}) {
    more.insert(more.begin(),
                {"service", "run", "web", "--port", absl::StrCat(port), "--interval=50ms", "--timeout=30s"});
    return Background(KEELCTL_PATH, more, absl::StrCat("run", port));
  }
  void AwaitResolved(const std::string& addresses) {
    ASSERT_TRUE(Eventually([&] { return Ctl({"service", "resolve", "web"}).out == addresses; })) << Read("run1");
  }
  size_t Retained() {
    const RangeResponse all = client_->kv().Get("", {.prefix = true}).value_or(RangeResponse{});
    return static_cast<size_t>(std::ranges::count_if(
        all.kvs, [](const KeyValue& kv) { return absl::StrContains(kv.value, "\"retained\":true"); }));
  }
  // Whether the process whose id is in `pid_file` has ended. A zombie counts as ended.
  bool HasEnded(const std::string& pid_file) {
    const std::string stat = ReadFile(absl::StrCat("/proc/", std::stoi(Read(pid_file)), "/stat"));
    return stat.empty() || absl::StrContains(stat, ") Z ");
  }
  static std::string Check(const std::string& url, absl::Duration timeout = absl::Seconds(30)) {
    return std::string(ctl::RunHealthCheck(ctl::ParseCheckUrl(url).value(), {.timeout = timeout}).message());
  }
};

TEST(HealthThresholdsTest, ChangesOnlyAfterEnoughResultsInARow) {
  ctl::HealthThresholds thresholds(2, 3);
  std::string health;
  for (const char result : std::string("+-++--+---+")) health += thresholds.Add(result == '+') ? '+' : '-';
  EXPECT_EQ(health, "---++++++--");
}

TEST_F(ServiceTest, NetworkChecksSayWhyTheyFail) {
  const std::string member = cluster_->endpoint(0);
  EXPECT_EQ(Check("http://" + member + "/health"), "");
  EXPECT_THAT(Check("http://me:secret@" + member + "/nothing?token=secret"),
              HasSubstr("http://" + member + "/nothing: HTTP status 404"));
  EXPECT_EQ(Check("tcp://" + member), "");
  EXPECT_EQ(Check("grpc://" + member), "");
  EXPECT_THAT(Check("grpc://" + member + "/unknown"), HasSubstr("does not know the service"));
  const SilentPort port;
  EXPECT_THAT(Check("tcp://" + port.target), HasSubstr("Connection refused"));
  port.Listen();
  for (const char* scheme : {"http://", "grpc://"}) {
    EXPECT_THAT(Check(scheme + port.target, absl::Milliseconds(100)), HasSubstr("no answer within 100ms"));
  }
}

TEST_F(ServiceTest, ChecksOverTlsVerifyTheServer) {
  const std::string certs = Path("certs");
  ASSERT_TRUE(CreateAuthority(certs, "Test CA", 2).ok());
  ASSERT_TRUE(IssueCertificate(certs, {.name = "n1", .days = 2}).ok());
  ASSERT_TRUE(CreateAuthority(Path("other"), "Other CA", 2).ok());
  auto server = tools::LocalCluster::Create({.keeld = KEELD_PATH,
                                             .dir = certs,
                                             .members = 1,
                                             .extra_flags = {"--client-cert-auth=false", "--trusted-ca-file="},
                                             .tls_dir = certs});
  ASSERT_TRUE(server.ok() && server->StartAll().ok());
  const std::string https = server->endpoint(0);
  for (const std::string& url : {https + "/health", "grpcs" + https.substr(https.find(':'))}) {
    const auto check = [&url](const std::string& ca_file, bool skip_verify) {
      return ctl::RunHealthCheck(ctl::ParseCheckUrl(url).value(),
                                 {.timeout = absl::Seconds(30), .ca_file = ca_file, .skip_verify = skip_verify});
    };
    ASSERT_TRUE(Eventually([&] { return check(certs + "/ca.crt", false).ok(); }))
        << check(certs + "/ca.crt", false) << server->LogTails();
    EXPECT_THAT(check(Path("other/ca.crt"), false).ToString(), HasSubstr("certificate")) << url;
    EXPECT_TRUE(check(Path("other/ca.crt"), true).ok()) << url;
  }
}

TEST(CommandCheckTest, ReportsOutputAndEndsWhatHangsOrFloods) {
  const auto check = [](const char* command, absl::Duration timeout) {
    return std::string(ctl::RunHealthCheck({.text = command}, {.timeout = timeout}).message());
  };
  EXPECT_EQ(check("sleep 1000 & true", absl::Minutes(5)), "");
  EXPECT_EQ(check("echo disk full >&2; exit 3", absl::Minutes(5)), "echo: exit status 3: disk full");
  EXPECT_EQ(check("sleep 1000", absl::Milliseconds(100)), "sleep: no answer within 100ms");
  EXPECT_EQ(check("yes", absl::Milliseconds(100)), "yes: no answer within 100ms");
}

TEST_F(ServiceTest, ResolvesOnlyWhileTheCheckPasses) {
  const tools::ChildProcess watch = Background(KEELCTL_PATH, {"service", "watch"}, "watch");
  const auto pool = ServiceRegistry(*client_).Discover("web").value();
  tools::ChildProcess run =
      RunWeb(1, {"--tag", "zone=a", "--check-command", "test -e " + Path("healthy"), "--", "sleep", "1000"});
  WaitFor("watch", "web 127.0.0.1:1 failing zone=a test: exit status 1\n");
  EXPECT_THAT(Keys(), ElementsAre("/keel/services/web/127.0.0.1:1"));
  EXPECT_THAT(Fails({"service", "resolve", "web"}), HasSubstr("no instance of 'web' is passing"));

  WriteFile("healthy", "");
  WaitFor("watch", "web 127.0.0.1:1 passing zone=a\n");
  EXPECT_EQ(Succeeds({"service", "resolve", "web", "--tag", "zone=a"}), "127.0.0.1:1\n");
  EXPECT_THAT(Fails({"service", "resolve", "web", "--tag", "zone=b"}), HasSubstr("no instance with these tags"));
  EXPECT_EQ(Value("/skydns/internal/keel/web/127-0-0-1-1"),
            R"({"host":"127.0.0.1","port":1,"weight":100,"ttl":5,"retained":false})");
  EXPECT_TRUE(Eventually([&] { return pool->Pick().ok(); }));

  std::filesystem::remove(Path("healthy"));
  EXPECT_TRUE(Eventually([&] { return Keys().size() == 1; }));
  EXPECT_TRUE(Eventually([&] { return pool->instances().empty(); }));
  EXPECT_THAT(Succeeds({"service", "list", "web"}), HasSubstr("test: exit status 1"));
  EXPECT_THAT(Succeeds({"service", "list", "-w", "json"}), HasSubstr(R"("health":"failing")"));

  run.Signal(SIGTERM);
  EXPECT_EQ(run.Wait(absl::Minutes(1)), 128 + SIGTERM);
  WaitFor("watch", "web 127.0.0.1:1 gone\n");
  EXPECT_THAT(Keys(), IsEmpty());
  EXPECT_THAT(Succeeds({"lease", "list"}), HasSubstr("found 0 leases"));
}

TEST_F(ServiceTest, PassesSignalsOnAndDeregistersBeforeItStopsTheProgram) {
  const std::string script = R"(trap 'echo reloaded' HUP
    trap '"$0" --endpoints "$1" --command-timeout 60s service resolve web; exit 7' INT
    echo ready; while :; do sleep 0.1; done)";
  tools::ChildProcess run = RunWeb(1, {"--grace=2m", "--", "sh", "-c", script, KEELCTL_PATH, cluster_->endpoints()});
  AwaitResolved("127.0.0.1:1\n");
  WaitFor("run1", "ready");
  run.Signal(SIGHUP);
  WaitFor("run1", "reloaded");
  run.Signal(SIGINT);
  EXPECT_EQ(run.Wait(absl::Minutes(1)), 7);
  EXPECT_THAT(Read("run1"), HasSubstr("service 'web' has no instance"));
}

TEST_F(ServiceTest, EndsWithItsProgramAndWithWhatThatLeftRunning) {
  const std::string script = R"(sleep 1000 & echo $! > "$0/pid"; until [ -e "$0/end" ]; do sleep 0.1; done; exit 5)";
  tools::ChildProcess run = RunWeb(1, {"--", "sh", "-c", script, dir_.path()});
  AwaitResolved("127.0.0.1:1\n");
  WriteFile("end", "");
  EXPECT_EQ(run.Wait(absl::Minutes(1)), 5);
  EXPECT_TRUE(HasEnded("pid"));
  EXPECT_THAT(Keys(), IsEmpty());
}

TEST_F(ServiceTest, LeavesNothingBehindWhenItIsKilled) {
  const std::string script = R"(trap '' TERM; sleep 1000 & echo $! > "$0/pid"; wait)";
  tools::ChildProcess run = RunWeb(1, {"--ttl=2s", "--grace=100ms", "--", "sh", "-c", script, dir_.path()});
  AwaitResolved("127.0.0.1:1\n");
  WaitFor("pid", "\n");
  run.Kill();
  EXPECT_TRUE(Eventually([&] { return HasEnded("pid") && Keys().empty(); }));
}

TEST_F(ServiceTest, RegistersWhenTheClusterIsBack) {
  cluster_->Kill(0);
  const tools::ChildProcess run = RunWeb(1, {"--ttl=2s"});
  WaitFor("run1", "not registered, and trying again");
  ASSERT_TRUE(cluster_->Start(0).ok());
  AwaitResolved("127.0.0.1:1\n");
  const tools::ChildProcess watch = Background(KEELCTL_PATH, {"service", "watch", "web"}, "watch");
  WaitFor("watch", "passing");
  const LeaseId first = Connect()->kv().Get("web/127.0.0.1:1").value().kvs.at(0).lease;
  const size_t said = Read("run1").size();
  cluster_->Kill(0);
  WaitFor("watch", "trying again");
  ASSERT_TRUE(Eventually([&] { return Read("run1").find("not registered", said) != std::string::npos; }));
  ASSERT_TRUE(cluster_->Start(0).ok());
  WaitFor("watch", "connected again");
  EXPECT_TRUE(Eventually([&] {
    const auto now = client_->kv().Get("web/127.0.0.1:1");
    return now.ok() && !now->kvs.empty() && now->kvs.front().lease != first;
  }));
}

TEST_F(ServiceTest, RetainedRecordsSurviveARestartAndYieldToTheirInstances) {
  tools::ChildProcess one = RunWeb(1, {"--ttl=4s"});
  tools::ChildProcess two = RunWeb(2, {"--ttl=4s"});
  AwaitResolved("127.0.0.1:1\n127.0.0.1:2\n");
  const auto pool = ServiceRegistry(*client_).Discover("web", {.vanish_part_max = 1}).value();
  // Stop the renewals and restart the member, which gives both leases the same deadline.
  cluster_->Kill(0);
  one.Signal(SIGSTOP);
  two.Signal(SIGSTOP);
  ASSERT_TRUE(cluster_->Start(0).ok());
  WaitHealthy();
  ASSERT_TRUE(Eventually([&] { return Retained() == 6; }));
  EXPECT_TRUE(Eventually([&] { return pool->is_protecting(); }));
  cluster_->Kill(0);
  ASSERT_TRUE(cluster_->Start(0).ok());
  AwaitResolved("127.0.0.1:1\n127.0.0.1:2\n");
  EXPECT_THAT(Succeeds({"service", "list", "web"}), HasSubstr("passing (retained)"));
  one.Signal(SIGCONT);
  EXPECT_TRUE(Eventually([&] { return absl::StrContains(Value("web/127.0.0.1:1"), "\"retained\":false"); }));
  two.Signal(SIGTERM);
  two.Signal(SIGCONT);
  EXPECT_EQ(two.Wait(absl::Minutes(1)), 0);
  AwaitResolved("127.0.0.1:1\n");
}

TEST_F(ServiceTest, TheLibraryPublishesAndListsBesideOtherRegistrations) {
  ServiceRegistry registry(*client_);
  ASSERT_TRUE(client_->kv().Put("web/go", R"({"Op":0,"Addr":"go:1","Metadata":null})").ok());
  auto web = registry.Register("web", {.address = "[::1]:80"}).value();
  const auto nested = registry.Register("a/b%", {.address = "unix:///run/x"}).value();
  EXPECT_EQ(web->dns_name(), "web.keel.internal");
  EXPECT_THAT(Keys("/"), ElementsAre("/keel/services/a%2Fb%25/unix:///run/x", "/keel/services/web/[::1]:80",
                                     "/skydns/internal/keel/web/00000000000000000000000000000001-80"));
  EXPECT_EQ(registry.List().value().at("a/b%").at(0).address, "unix:///run/x");
  EXPECT_EQ(Succeeds({"service", "resolve", "web"}), "[::1]:80\ngo:1\n");
  web->Report({.health = InstanceHealth::kFailing, .output = "\x1b[2J"});
  EXPECT_TRUE(Eventually([&] { return Keys("/skydns/").empty(); }));
  EXPECT_THAT(Value("web/[::1]:80"), HasSubstr("failing"));
  EXPECT_THAT(Succeeds({"service", "list", "web"}), HasSubstr(R"("\x1b[2J")"));
  web.reset();
  EXPECT_THAT(Keys("/keel/services/web/"), IsEmpty());
}

TEST_F(ServiceTest, AUserOfOnlyTheServicesPrefixRegistersWithTheLibraryButNotWithKeelctl) {
  LimitUserTo({"web/"});
  const auto app = Client::Create({.endpoints = {cluster_->endpoint(0)}, .user = "app", .password = "pw"}).value();
  const auto mine = ServiceRegistry(*app).Register("web", {.address = "a:1"});
  ASSERT_TRUE(mine.ok()) << mine.status();
  EXPECT_EQ((*mine)->dns_name(), "");
  EXPECT_EQ(ServiceRegistry(*app).Discover("web").value()->instances().size(), 1U);
  EXPECT_THAT(Fails({"--user=app:pw", "service", "run", "web", "--port=1", "--", "sleep", "1000"}),
              HasSubstr("/keel/services/web/"));
}

TEST_F(ServiceTest, RefusesBadFlagsBeforeItStartsTheProgram) {
  for (const std::string flag :
       {"--check=ftp://127.0.0.1", "--check=tcp://127.0.0.1", "--tag=zone", "--interval=0", "--ttl=soon", "--weight=0",
        "--address=0.0.0.0", "--address=a:1", "--failures=0", "--guard-share=2", "--dns-domain=A..b"}) {
    EXPECT_EQ(Ctl({"service", "run", "web", "--port=1", flag, "--", "true"}).exit_code, 128) << flag;
  }
  EXPECT_EQ(Ctl({"service", "run", "web", "--port=1", "--", Path("missing")}).exit_code, 127);
  EXPECT_THAT(Keys(), IsEmpty());
}

}  // namespace
}  // namespace keel::test
