// Starts a member from a file with every setting of etcd's sample configuration, in the forms in which editors save it.
// Only the addresses and the directory differ from the sample.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "absl/strings/str_replace.h"
#include "absl/synchronization/notification.h"
#include "server/member/server.h"
#include "tests/unit/server/member/member_fixture.h"
#include "tools/keeld/flags.h"

namespace keel::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kSample[] = R"(# Settings of one member.
name: 'default'
data-dir: DIR
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
max-snapshots: 5
max-wals: 5

# Addresses; each may be a list with commas.
listen-peer-urls: PEER
listen-client-urls: CLIENT
initial-advertise-peer-urls: PEER
advertise-client-urls: CLIENT
cors:

# Finding the other members.
discovery:
discovery-fallback: 'proxy'
discovery-proxy:
discovery-srv:
initial-cluster:
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
force-new-cluster: false

# The proxy that servers once could be.
proxy: 'off'
proxy-failure-wait: 5000
proxy-refresh-interval: 30000
proxy-dial-timeout: 1000
proxy-write-timeout: 5000
proxy-read-timeout: 0

client-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
peer-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
self-signed-cert-validity: 1
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'

enable-pprof: true
log-level: debug
logger: zap
log-outputs: [stderr]
auto-compaction-mode: periodic
auto-compaction-retention: "1"
)";

class SampleConfigTest : public ::testing::TestWithParam<const char*> {};

TEST_P(SampleConfigTest, StartsAMember) {
  const TempDir dir;
  const std::string client = Url{.host = "127.0.0.1", .port = FreePort()}.ToString();
  const std::string peer = Url{.host = "127.0.0.1", .port = FreePort()}.ToString();
  const std::string text = absl::StrReplaceAll(
      kSample, {{"DIR", dir.path() + "/data"}, {"PEER", peer}, {"CLIENT", client}, {"\n", GetParam()}});
  const std::string path = dir.path() + "/member.yml";
  std::ofstream(path, std::ios::binary) << text;

  auto line = keeld::ParseCommandLine({"--config-file=" + path}, {});
  ASSERT_TRUE(line.ok()) << line.status();
  EXPECT_THAT(line->warnings, ElementsAre(HasSubstr("enable-pprof"), HasSubstr("read ")));
  EXPECT_EQ(line->config.log_level, LogLevel::kDebug);
  auto server = StartServer(line->config);
  ASSERT_TRUE(server.ok()) << server.status();
  absl::Notification ready;
  (*server)->OnReady([&ready] { ready.Notify(); });
  ready.WaitForNotification();
  EXPECT_EQ((*server)->client_addresses().at(0).ToString(), client);
  (*server)->Stop();
}

INSTANTIATE_TEST_SUITE_P(LineEnds, SampleConfigTest, ::testing::Values("\n", "\r\n", "\r"));

}  // namespace
}  // namespace keel::server
