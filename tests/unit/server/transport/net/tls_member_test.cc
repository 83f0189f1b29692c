// Tests common clients against a member whose client and metrics ports use TLS.

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "proto/etcdserver_kv.grpc.pb.h"
#include "server/member/server.h"
#include "tests/support/paths.h"
#include "tests/unit/server/frontend/etcd/gateway/curl_client.h"
#include "tests/unit/server/member/member_fixture.h"
#include "tests/unit/server/transport/net/test_authority.h"
#include "tests/unit/server/transport/net/tls_client.h"
#include "tools/local_cluster/child_process.h"

namespace keel::server {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

std::string ReadWhole(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

class TlsMemberTest : public ::testing::Test {
 protected:
  void Start(Config config) {
    for (Url& url : config.listen_client_urls) url.scheme = Url::Scheme::kHttps;
    config.advertise_client_urls = config.listen_client_urls;
    config.listen_metrics_urls = {Url{.scheme = Url::Scheme::kHttps, .host = "127.0.0.1", .port = FreePort()}};
    metrics_url_ = config.listen_metrics_urls.front();
    auto server = StartServer(std::move(config));
    ASSERT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
    url_ = server_->client_addresses().front();
    auto ready = std::make_shared<absl::Notification>();
    server_->OnReady([ready] { ready->Notify(); });
    ASSERT_TRUE(ready->WaitForNotificationWithTimeout(absl::Seconds(60)));
  }
  void StartMutual() {
    Config config = OneMember(dir_.path());
    config.client_tls.files = {.cert_file = server_files_.cert,
                               .key_file = server_files_.key,
                               .trusted_ca_file = authority_.file(),
                               .client_cert_auth = true};
    Start(std::move(config));
  }
  void TearDown() override {
    if (server_ != nullptr) server_->Stop();
  }

  std::unique_ptr<etcdserverpb::KV::Stub> Dial(bool with_certificate = true) {
    grpc::SslCredentialsOptions options{.pem_root_certs = authority_.certificate()};
    if (with_certificate) {
      options.pem_private_key = client_files_.pair.key;
      options.pem_cert_chain = client_files_.pair.certificate;
    }
    return etcdserverpb::KV::NewStub(grpc::CreateChannel(url_.Target(), grpc::SslCredentials(options)));
  }
  grpc::Status Put(etcdserverpb::KV::Stub* kv, const std::string& key, const std::string& value) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(30));
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(value);
    etcdserverpb::PutResponse response;
    return kv->Put(&context, request, &response);
  }
  CurlClient Curl(long version) {
    return CurlClient(version, [this](CURL* curl) {
      curl_easy_setopt(curl, CURLOPT_CAINFO, authority_.file().c_str());
      curl_easy_setopt(curl, CURLOPT_SSLCERT, client_files_.cert.c_str());
      curl_easy_setopt(curl, CURLOPT_SSLKEY, client_files_.key.c_str());
    });
  }
  // Runs a command-line client with the usual TLS flags. Returns its output, or its errors if it fails.
  std::string Run(const std::string& program, std::vector<std::string> words) {
    words.insert(words.begin(), {program, "--endpoints", url_.ToString(), "--cacert", authority_.file(), "--cert",
                                 client_files_.cert, "--key", client_files_.key});
    const auto result = tools::RunCommand({.argv = words, .environment = {"ETCDCTL_API=3"}});
    if (!result.ok()) return result.status().ToString();
    return result->exit_code == 0 ? result->out : absl::StrCat("failed: ", result->err);
  }

  TempDir dir_;
  const TestAuthority authority_{dir_.path(), "authority"};
  const PairFiles server_files_ = authority_.Certify("server");
  const PairFiles client_files_ = authority_.Certify("client");
  std::unique_ptr<Server> server_;
  Url url_;
  Url metrics_url_;
};

TEST_F(TlsMemberTest, EveryClientIsServedOnOnePort) {
  StartMutual();
  const auto kv = Dial();
  const std::string large(1 << 20, 'v');
  const grpc::Status put = Put(kv.get(), "k", large);
  ASSERT_TRUE(put.ok()) << put.error_message();

  for (const long version : {CURL_HTTP_VERSION_1_1, CURL_HTTP_VERSION_2TLS}) {
    CurlClient curl = Curl(version);
    const std::string range = absl::StrCat(R"({"key":")", absl::Base64Escape("k"), R"("})");
    const CurlAnswer answer = curl.Call(url_.ToString() + "/v3/kv/range", &range);
    EXPECT_EQ(answer.error, "");
    EXPECT_EQ(answer.status, 200);
    EXPECT_EQ(answer.version, version == CURL_HTTP_VERSION_1_1 ? CURL_HTTP_VERSION_1_1 : CURL_HTTP_VERSION_2_0);
    EXPECT_GT(answer.body.size(), large.size() / 3 * 4);
    for (const char* path : {"/health", "/readyz", "/version", "/metrics"}) {
      EXPECT_EQ(curl.Call(url_.ToString() + path).status, 200) << path;
    }
    EXPECT_EQ(curl.Call(metrics_url_.ToString() + "/health").status, 200);
    EXPECT_THAT(curl.Call(metrics_url_.ToString() + "/metrics").body,
                HasSubstr("keel_tls_certificate_expiry_timestamp_seconds{endpoint=\"client\"} "));
  }
  EXPECT_THAT(Run("etcdctl", {"put", "a", "1"}), StartsWith("OK"));
  EXPECT_EQ(Run("etcdctl", {"get", "a"}), "a\n1\n");
  EXPECT_THAT(Run(KEELCTL_PATH, {"put", "b", "2"}), StartsWith("OK"));
  EXPECT_EQ(Run(KEELCTL_PATH, {"get", "b"}), "b\n2\n");
}

TEST_F(TlsMemberTest, WebSocketsComeThroughTls) {
  StartMutual();
  TlsClient client(url_,
                   {.ca_file = authority_.file(), .cert_file = client_files_.cert, .key_file = client_files_.key});
  EXPECT_THAT(client.Upgrade("/v3/watch", R"({"create_request":{"key":"YQ=="}})"), HasSubstr(R"("created":true)"));
}

TEST_F(TlsMemberTest, AStrangerGetsNoAnswer) {
  StartMutual();
  const grpc::Status status = Put(Dial(/*with_certificate=*/false).get(), "k", "v");
  EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE);
  EXPECT_EQ(HttpCall(url_, "GET", "/health").status, 0) << "HTTP/1.0 400";
}

TEST_F(TlsMemberTest, S8_ARevokedCertificateIsRefusedOnEveryPortAndProtocol) {
  const std::string revoked = dir_.path() + "/revoked.pem";
  WriteWhole(revoked, authority_.Revoke({client_files_.pair.certificate}));
  Config config = OneMember(dir_.path());
  config.client_tls.files = {
      .cert_file = server_files_.cert, .key_file = server_files_.key, .trusted_ca_file = authority_.file()};
  config.client_tls.files.crl_file = revoked;
  config.peer_tls = config.client_tls;
  const Url peer{.scheme = Url::Scheme::kHttps, .host = "127.0.0.1", .port = FreePort()};
  config.listen_peer_urls.push_back(peer);
  Start(config);
  EXPECT_EQ(Put(Dial().get(), "k", "v").error_code(), grpc::StatusCode::UNAVAILABLE);
  EXPECT_EQ(Curl(CURL_HTTP_VERSION_2TLS).Call(url_.ToString() + "/version").status, 0);
  for (const Url& url : {url_, metrics_url_, peer}) {
    TlsClient client(url,
                     {.ca_file = authority_.file(), .cert_file = client_files_.cert, .key_file = client_files_.key});
    EXPECT_THAT(client.Get("/health"), HasSubstr("certificate revoked")) << url.ToString();
  }
}

// Certificates and authorities of both sides are changed while a client writes.
TEST_F(TlsMemberTest, TheWholeAuthorityIsReplacedWithoutAFailedRequest) {
  StartMutual();
  const auto old_client = Dial();
  ASSERT_TRUE(Put(old_client.get(), "k", "old").ok());
  const TestAuthority next(dir_.path(), "next");
  const PairFiles new_client = next.Certify("new-client");
  WriteWhole(authority_.file(), authority_.certificate() + next.certificate());
  const grpc::SslCredentialsOptions trusts_both{.pem_root_certs = authority_.certificate() + next.certificate(),
                                                .pem_private_key = new_client.pair.key,
                                                .pem_cert_chain = new_client.pair.certificate};
  const auto dial = [&] {
    grpc::ChannelArguments own_connection;
    own_connection.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    return etcdserverpb::KV::NewStub(
        grpc::CreateCustomChannel(url_.Target(), grpc::SslCredentials(trusts_both), own_connection));
  };
  EXPECT_TRUE(Put(dial().get(), "k", "both").ok());
  next.Certify("server");
  EXPECT_TRUE(Put(dial().get(), "k", "new server").ok());
  WriteWhole(authority_.file(), next.certificate());
  EXPECT_TRUE(Put(dial().get(), "k", "new only").ok());
  // An open connection survives the change.
  EXPECT_TRUE(Put(old_client.get(), "k", "still there").ok());
}

TEST_F(TlsMemberTest, S13_WithoutFilesTheMemberMakesItsOwnCertificateAndKeepsIt) {
  Config config = OneMember(dir_.path());
  config.client_tls.auto_tls = true;
  Start(config);
  const std::string file = dir_.path() + "/n1/fixtures/client/cert.pem";
  const std::string made = ReadWhole(file);
  EXPECT_THAT(TlsClient(url_, {.ca_file = file}).Get("/health"), StartsWith("HTTP/1.1 200 OK"));
  const auto key = std::filesystem::status(dir_.path() + "/n1/fixtures/client/key.pem").permissions();
  EXPECT_EQ(key, std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
  server_->Stop();
  server_ = nullptr;
  Start(config);
  EXPECT_EQ(ReadWhole(file), made);
  EXPECT_THAT(TlsClient(url_, {.ca_file = file}).Get("/health"), StartsWith("HTTP/1.1 200 OK"));
}

TEST_F(TlsMemberTest, BrokenFilesAreToldBeforeAnythingIsWritten) {
  Config config = OneMember(dir_.path());
  config.listen_client_urls.front().scheme = Url::Scheme::kHttps;
  config.client_tls.files = {.cert_file = server_files_.cert, .key_file = client_files_.key};
  const auto server = Server::Start(config, [](const absl::Status&) {});
  EXPECT_THAT(std::string(server.status().message()), HasSubstr("client.key: the private key does not belong"));
  EXPECT_FALSE(std::filesystem::exists(config.data_dir));
}

}  // namespace
}  // namespace keel::server
