// Tests TLS between members, and the log lines when it fails.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "base/clock.h"
#include "base/log.h"
#include "server/cluster/peer/caller_address.h"
#include "tests/unit/server/cluster/peer/fake_names.h"
#include "tests/unit/server/cluster/peer/peer_fixture.h"
#include "tests/unit/server/transport/net/test_authority.h"

namespace keel::server {
namespace {

using ::testing::HasSubstr;

class PeerTlsTest : public PeerNetworkTest {
 protected:
  PeerTlsTest() {
    for (auto& [id, url] : urls_) url.scheme = Url::Scheme::kHttps;
  }
  void TearDown() override { EXPECT_TRUE(ConfigureLog({}).ok()); }

  // Returns the settings of a member that presents `own` and trusts `authority`.
  static PeerTls TlsOf(const PairFiles& own, const TestAuthority& authority) {
    TlsOptions options = {.cert_file = own.cert, .key_file = own.key, .trusted_ca_file = authority.file()};
    PeerTls tls;
    tls.server = Open(options);
    options.role = TlsRole::kClient;
    tls.client = Open(options);
    return tls;
  }
  static std::shared_ptr<TlsSource> Open(const TlsOptions& options) {
    const auto source = TlsSource::Create("peer", options);
    EXPECT_TRUE(source.ok()) << source.status();
    return source.value_or(nullptr);
  }

  std::unique_ptr<TestMember> StartWith(raft::MemberId id, const PeerTls& tls) {
    PeerNetworkOptions options = OptionsFor(id);
    options.tls = tls;
    return StartMember(options);
  }

  // From now on the log goes to a new file, which can be read while members write to it.
  void StartLog() {
    log_file_ = absl::StrCat(dir_.path(), "/log-", ++logs_);
    ASSERT_TRUE(ConfigureLog({.outputs = {log_file_}}).ok());
  }
  // Waits until `line` is logged, and returns the log since StartLog().
  std::string LogUntil(const std::string& line) const {
    std::string log;
    AwaitTrue([&] {
      std::ifstream file(log_file_);
      log.assign(std::istreambuf_iterator<char>(file), {});
      return absl::StrContains(log, line);
    });
    return log;
  }
  // Starts two members with these TLS settings, waits until `line` is logged, and returns the log.
  std::string LogOf(const PeerTls& first, const PeerTls& second, const std::string& line) {
    StartLog();
    const auto a = StartWith(a_, first);
    const auto b = StartWith(b_, second);
    std::string log = LogUntil(line);
    EXPECT_EQ(a->network->connected() + b->network->connected(), 0);
    return log;
  }

  TempDir dir_;
  TestAuthority authority_{dir_.path(), "authority"};
  PairFiles files_ = authority_.Certify("member");
  std::string log_file_;
  int logs_ = 0;
};

TEST_F(PeerTlsTest, MembersKnowEachOtherByTheirCertificates) {
  const PeerTls tls = TlsOf(files_, authority_);
  const auto a = StartWith(a_, tls);
  const auto b = StartWith(b_, tls);
  ASSERT_TRUE(AwaitConnected(*a->network, 1));
  ASSERT_TRUE(AwaitConnected(*b->network, 1));
  raft::ForwardProposal large{.payloads = {raft::Payload(std::string(5u << 20, 'x'))}};
  a->network->Send({{.from = a_, .to = b_, .term = raft::Term(1), .body = std::move(large)}});
  const auto received = b->node.AwaitMessages(1);
  ASSERT_EQ(received.size(), 1u);
  EXPECT_EQ(std::get<raft::ForwardProposal>(received[0].body).payloads[0].view().size(), 5u << 20);

  // Also test a unary call, which uses a different connection than Raft's messages.
  absl::Notification told;
  a->network->TimeToLive(b_, storage::LeaseId(4), Clock::Real().Now() + kGenerous, [&](const auto& ttl) {
    EXPECT_TRUE(ttl.ok()) << ttl.status();
    told.Notify();
  });
  told.WaitForNotification();
}

TEST_F(PeerTlsTest, SelfMadeCertificatesEncrypt) {
  PeerTls tls;
  tls.server = Open({.cert_file = files_.cert, .key_file = files_.key});
  tls.client = Open({.role = TlsRole::kClient, .accepts_any_server = true});
  const auto a = StartWith(a_, tls);
  const auto b = StartWith(b_, tls);
  EXPECT_TRUE(AwaitConnected(*a->network, 1));
}

TEST_F(PeerTlsTest, ACertificateOfAnotherAuthorityIsToldByBothSides) {
  const TestAuthority other(dir_.path(), "other");
  const PeerTls stranger = TlsOf(other.Certify("stranger"), other);
  constexpr char kCaller[] = "TLS handshake: server certificate CN=stranger: unable to get local issuer certificate";
  EXPECT_THAT(LogOf(TlsOf(files_, authority_), stranger, kCaller), HasSubstr(kCaller));
  EXPECT_THAT(LogOf(TlsOf(files_, authority_), stranger, "unknown ca"),
              HasSubstr("rejected connection on peer endpoint"));
}

TEST_F(PeerTlsTest, ACertificateForAnotherHostIsNamedWithItsHosts) {
  const PairFiles elsewhere = authority_.Certify("elsewhere", {"db9.example", "10.9.9.9"});
  EXPECT_THAT(LogOf(TlsOf(files_, authority_), TlsOf(elsewhere, authority_), "not for 127.0.0.1\""),
              HasSubstr("server certificate CN=elsewhere: is for db9.example, 10.9.9.9, not for 127.0.0.1"));
}

// A caller is refused if its certificate is for another address, as with a stolen key.
TEST_F(PeerTlsTest, ACallerIsWhereItsCertificateIsFor) {
  const PairFiles stolen = authority_.Certify("stolen", {"10.9.9.9"});
  PeerTls caller = TlsOf(files_, authority_);
  caller.client = TlsOf(stolen, authority_).client;
  const PeerTls callee = TlsOf(files_, authority_);
  EXPECT_THAT(LogOf(caller, {.server = callee.server, .client = nullptr}, "from where it calls"),
              HasSubstr("the certificate of the caller is for 10.9.9.9, and not for 127.0.0.1, from where it calls"));

  PeerTls lenient = callee;
  lenient.checks_addresses = false;
  const auto a = StartWith(a_, caller);
  const auto b = StartWith(b_, lenient);
  EXPECT_TRUE(AwaitConnected(*a->network, 1));
}

TEST_F(PeerTlsTest, PlainTextToTlsAndTlsToPlainTextAreSaid) {
  const PeerTls tls = TlsOf(files_, authority_);
  const Url secure = urls_[b_];
  urls_[b_].scheme = Url::Scheme::kHttp;
  urls_[a_].scheme = Url::Scheme::kHttp;
  PeerNetworkOptions b_options = OptionsFor(b_);
  b_options.listen = {secure};
  b_options.peers.clear();
  b_options.tls = tls;
  StartLog();
  {
    const auto b = StartMember(b_options);
    const auto a = StartWith(a_, tls);  // Dials b as if it spoke plain text.
    constexpr char kTold[] = "this port speaks TLS; use https://";
    EXPECT_THAT(LogUntil(kTold), HasSubstr(kTold));
  }

  urls_[a_].scheme = Url::Scheme::kHttps;
  PeerNetworkOptions plain = OptionsFor(a_);
  plain.listen = {urls_[a_]};
  plain.listen[0].scheme = Url::Scheme::kHttp;
  plain.peers.clear();
  StartLog();
  {
    const auto a = StartMember(plain);
    PeerNetworkOptions caller = OptionsFor(b_);
    caller.listen[0].scheme = Url::Scheme::kHttp;
    caller.tls = tls;
    const auto b = StartMember(caller);
    constexpr char kTold[] = "the caller speaks TLS to a plain-text port";
    EXPECT_THAT(LogUntil(kTold), HasSubstr(kTold));
  }
}

TEST(CallerAddressTest, NamesAreFoundAtTheirAddresses) {
  const CertificateNames named = {.hosts = {"db1.test", "db2.test"}, .addresses = {"10.0.0.9"}};
  FakeNames names;
  names.Set("db2.test", {"10.0.0.2"});
  EXPECT_TRUE(IsForAddress(named, "10.0.0.9"));
  EXPECT_FALSE(IsForAddress(named, "10.0.0.2"));
  EXPECT_TRUE(IsForHostAt(named, "10.0.0.2"));
  EXPECT_FALSE(IsForHostAt(named, "10.0.0.3"));
  EXPECT_TRUE(IsForAddress({}, "10.0.0.3")) << "for no host: good everywhere";
  EXPECT_TRUE(IsForHostAt({.hosts = {"localhost"}, .addresses = {}}, "127.0.0.1"));
}

}  // namespace
}  // namespace keel::server
