// Tests which TLS clients the client port accepts and refuses, and what it tells them.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "server/transport/http/client_listener.h"
#include "server/transport/net/tls_source.h"
#include "tests/unit/server/member/member_fixture.h"
#include "tests/unit/server/transport/net/test_authority.h"
#include "tests/unit/server/transport/net/tls_client.h"

namespace keel::server {
namespace {

using ::testing::AnyOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class OkHandler : public HttpHandler {
  void Handle(HttpRequest request, HttpDone done) override {
    done({.body = request.path == "/large" ? std::string(3 << 20, 'x') : request.path});
  }
};

class TlsListenerTest : public ::testing::Test {
 protected:
  void Start(ClientListener::Options options = {}) {
    tls_.cert_file = server_.cert;
    tls_.key_file = server_.key;
    auto source = TlsSource::Create("client", tls_);
    ASSERT_TRUE(source.ok()) << source.status();
    source_ = *std::move(source);
    options.listen = {Url{.scheme = Url::Scheme::kHttps, .host = "127.0.0.1"}};
    auto listener = ClientListener::Bind(options);
    ASSERT_TRUE(listener.ok()) << listener.status();
    listener_ = *std::move(listener);
    listener_->UseTls(source_);
    listener_->Start(&handler_);
  }
  void StartMutual() {
    tls_.trusted_ca_file = authority_.file();
    Start();
  }
  void TearDown() override {
    if (listener_ != nullptr) listener_->Stop();
  }

  Url Address() const { return listener_->addresses().front(); }
  TlsClient::Options As(const PairFiles& client) const {
    return {.ca_file = authority_.file(), .cert_file = client.cert, .key_file = client.key};
  }
  std::string GetAs(const PairFiles& client) { return TlsClient(Address(), As(client)).Get("/x"); }

  TempDir dir_;
  const TestAuthority authority_{dir_.path(), "authority"};
  const PairFiles server_ = authority_.Certify("server");
  TlsOptions tls_;
  OkHandler handler_;
  std::shared_ptr<TlsSource> source_;
  std::unique_ptr<ClientListener> listener_;
};

constexpr char kOk[] = "HTTP/1.1 200 OK\r\n";

TEST_F(TlsListenerTest, SpeaksBothVersionsAndChoosesTheProtocol) {
  Start();
  for (const auto& [version, name] : {std::pair(TLS1_2_VERSION, "TLSv1.2"), std::pair(TLS1_3_VERSION, "TLSv1.3")}) {
    TlsClient client(Address(), {.ca_file = authority_.file(), .protocols = "\x08http/1.1", .version = version});
    EXPECT_EQ(client.protocol(), "http/1.1");
    EXPECT_EQ(client.version(), name);
    EXPECT_THAT(client.Get("/x"), StartsWith(kOk));
  }
  // ALPN selects HTTP/1.1, because this listener has no HTTP/2 server.
  EXPECT_EQ(TlsClient(Address(), {.ca_file = authority_.file(), .protocols = "\x02h2\x08http/1.1"}).protocol(),
            "http/1.1");
}

TEST_F(TlsListenerTest, LargeAnswersArriveWhole) {
  Start();
  const std::string answer = TlsClient(Address(), {.ca_file = authority_.file()}).Get("/large");
  EXPECT_GT(answer.size(), 3u << 20);
  EXPECT_TRUE(answer.ends_with(std::string(3 << 20, 'x')));
}

TEST_F(TlsListenerTest, AVersionThatIsNotAllowedIsRefused) {
  tls_.min_version = TlsVersion::k13;
  Start();
  EXPECT_THAT(TlsClient(Address(), {.ca_file = authority_.file(), .version = TLS1_2_VERSION}).error(),
              HasSubstr("version"));
  EXPECT_THAT(TlsClient(Address(), {.ca_file = authority_.file()}).Get("/x"), StartsWith(kOk));
}

TEST_F(TlsListenerTest, OnlyTheChosenCiphersAreUsed) {
  tls_.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256"};
  Start();
  EXPECT_THAT(TlsClient(Address(), {.ca_file = authority_.file(), .version = TLS1_2_VERSION}).Get("/x"),
              StartsWith(kOk));
  tls_.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_NOTHING"};
  EXPECT_EQ(TlsSource::Create("client", tls_).status().message(),
            "unexpected TLS cipher suite \"TLS_ECDHE_ECDSA_WITH_NOTHING\"");
}

TEST_F(TlsListenerTest, ClientsProveWhoTheyAre) {
  StartMutual();
  EXPECT_THAT(GetAs(authority_.Certify("client")), StartsWith(kOk));
  const TestAuthority other(dir_.path(), "other");
  // Under TLS 1.3 a refused client learns the reason at its first read.
  EXPECT_THAT(TlsClient(Address(), {.ca_file = authority_.file()}).Get("/x"), HasSubstr("certificate required"));
  EXPECT_THAT(GetAs(other.Certify("stranger")), HasSubstr("unknown ca"));
  EXPECT_THAT(GetAs(authority_.Certify("old", {}, -absl::Minutes(1))), HasSubstr("certificate expired"));
  EXPECT_THAT(GetAs(authority_.Certify("early", {}, absl::Hours(9), -absl::Hours(1))), HasSubstr("bad certificate"));
  EXPECT_TRUE(Eventually([&] { return listener_->refused_handshakes() == 4; }));
}

TEST_F(TlsListenerTest, OnlyAllowedNamesComeIn) {
  tls_.allowed_hostnames = {"good.site.example", "10.1.2.3"};
  StartMutual();
  EXPECT_THAT(GetAs(authority_.Certify("by-name", {"good.site.example"})), StartsWith(kOk));
  EXPECT_THAT(GetAs(authority_.Certify("by-pattern", {"*.site.example"})), StartsWith(kOk));
  EXPECT_THAT(GetAs(authority_.Certify("by-address", {"10.1.2.3"})), StartsWith(kOk));
  EXPECT_THAT(GetAs(authority_.Certify("good.site.example", {"bad.site.example"})), HasSubstr("bad certificate"));
}

TEST_F(TlsListenerTest, ARevokedCertificateIsRefusedFromThenOnAlsoInASessionOfBefore) {
  const PairFiles kept = authority_.Certify("kept");
  const PairFiles lost = authority_.Certify("lost");
  tls_.crl_file = dir_.path() + "/revoked.crl";
  WriteWhole(tls_.crl_file, authority_.Revoke({}));
  StartMutual();
  TlsClient before(Address(), As(lost));
  EXPECT_THAT(before.Get("/x"), StartsWith(kOk));
  SSL_SESSION* const session = before.TakeSession();
  TlsClient::Options again = As(lost);
  again.session = session;
  TlsClient resumed(Address(), again);
  EXPECT_TRUE(resumed.resumed());
  EXPECT_THAT(resumed.Get("/x"), StartsWith(kOk));

  WriteWhole(tls_.crl_file, authority_.Revoke({lost.pair.certificate}));
  EXPECT_THAT(GetAs(lost), HasSubstr("certificate revoked"));
  EXPECT_THAT(TlsClient(Address(), again).Get("/x"), HasSubstr("certificate revoked"));
  EXPECT_THAT(GetAs(kept), StartsWith(kOk));
  SSL_SESSION_free(session);
}

// A revocation list must apply only to its own CA, because two CAs may use the same serial numbers.
TEST_F(TlsListenerTest, AListOfAnotherAuthorityRevokesItsOwnOnly) {
  const TestAuthority next(dir_.path(), "next");
  const PairFiles old_client = authority_.Certify("old-client");
  const PairFiles new_client = next.Certify("new-client");
  WriteWhole(dir_.path() + "/both.crt", authority_.certificate() + next.certificate());
  tls_.trusted_ca_file = dir_.path() + "/both.crt";
  tls_.crl_file = dir_.path() + "/both.crl";
  WriteWhole(tls_.crl_file,
             authority_.Revoke({new_client.pair.certificate}) + next.Revoke({old_client.pair.certificate}));
  Start();
  EXPECT_THAT(GetAs(old_client), StartsWith(kOk));
  EXPECT_THAT(GetAs(new_client), StartsWith(kOk));
  WriteWhole(tls_.crl_file, authority_.Revoke({}) + next.Revoke({new_client.pair.certificate}));
  EXPECT_THAT(GetAs(old_client), StartsWith(kOk));
  EXPECT_THAT(GetAs(new_client), HasSubstr("certificate revoked"));
}

TEST_F(TlsListenerTest, ChangedFilesAreTakenUpAndBrokenOnesAreNot) {
  StartMutual();
  const PairFiles client = authority_.Certify("client");
  const TestAuthority next(dir_.path(), "next");
  WriteWhole(authority_.file(), authority_.certificate() + next.certificate());
  EXPECT_THAT(GetAs(next.Certify("new-client")), StartsWith(kOk));
  EXPECT_THAT(GetAs(client), StartsWith(kOk));
  EXPECT_EQ(source_->facts().reloads, 1u);

  const absl::Time expires = source_->facts().expires;
  const std::string good = server_.pair.certificate;
  for (const std::string& bad : {std::string(), std::string("nonsense"), good.substr(0, good.size() / 2),
                                 authority_.Certify("another").pair.certificate}) {
    WriteWhole(server_.cert, bad);
    EXPECT_THAT(GetAs(client), StartsWith(kOk));
    EXPECT_THAT(source_->facts().file_error, HasSubstr("/server."));
    EXPECT_EQ(source_->facts().expires, expires);
  }
  std::filesystem::remove(server_.key);
  EXPECT_THAT(GetAs(client), StartsWith(kOk));
  EXPECT_THAT(source_->facts().file_error, HasSubstr("server.key: cannot be read"));

  authority_.Certify("server", {"127.0.0.1"}, absl::Hours(500));
  EXPECT_THAT(GetAs(client), StartsWith(kOk));
  EXPECT_EQ(source_->facts().file_error, "");
  EXPECT_GT(source_->facts().expires, expires + absl::Hours(300));
}

TEST_F(TlsListenerTest, FilesThatAreNoGoodAreNamed) {
  const TestAuthority other(dir_.path(), "other");
  const PairFiles stranger = other.Certify("stranger");
  const std::string none = dir_.path() + "/none";
  struct Case {
    std::string cert, key, ca, crl, want;
  };
  const Case cases[] = {
      {none, server_.key, "", "", absl::StrCat(none, ": cannot be read: No such file or directory")},
      {server_.key, server_.key, "", "", absl::StrCat(server_.key, ": holds no certificate in PEM format")},
      {server_.cert, server_.cert, "", "", absl::StrCat(server_.cert, ": holds no private key in PEM format")},
      {server_.cert, stranger.key, "", "",
       absl::StrCat(stranger.key, ": the private key does not belong to the certificate in ", server_.cert)},
      {server_.cert, server_.key, none, "", absl::StrCat(none, ": cannot be read")},
      {server_.cert, server_.key, authority_.file(), server_.cert,
       absl::StrCat(server_.cert, ": holds no list of revoked certificates")},
  };
  for (const Case& tried : cases) {
    const absl::Status status =
        TlsSource::Create(
            "client",
            {.cert_file = tried.cert, .key_file = tried.key, .trusted_ca_file = tried.ca, .crl_file = tried.crl})
            .status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
    EXPECT_THAT(std::string(status.message()), StartsWith(tried.want));
  }
}

TEST_F(TlsListenerTest, WhoSpeaksPlainTextIsToldSo) {
  Start();
  for (const auto& [first, answer] :
       {std::pair(std::string("GET /x HTTP/1.1\r\nHost: a\r\n\r\n"), "HTTP/1.0 400 Bad Request\r\n"),
        std::pair(std::string("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), "\x0cthis port speaks TLS")}) {
    const int fd = ConnectTo(Address());
    send(fd, first.data(), first.size(), MSG_NOSIGNAL);
    std::string read(1000, '\0');
    size_t size = 0;
    for (ssize_t count; (count = recv(fd, read.data() + size, read.size() - size, 0)) > 0;) {
      size += static_cast<size_t>(count);
    }
    EXPECT_THAT(read.substr(0, size), HasSubstr(answer));
    EXPECT_THAT(read.substr(0, size), HasSubstr("this port speaks TLS; use https://"));
    close(fd);
  }
}

TEST_F(TlsListenerTest, WhoNeverFinishesItsHandshakeIsClosed) {
  Start({.handshakes = {.endpoint = "client", .timeout = absl::Milliseconds(50)}});
  for (const std::string& begun : {std::string(), std::string("\x16\x03\x01\x02", 4)}) {
    const int fd = ConnectTo(Address());
    send(fd, begun.data(), begun.size(), MSG_NOSIGNAL);
    char byte;
    EXPECT_EQ(recv(fd, &byte, 1, 0), 0);
    close(fd);
  }
}

// Stalled handshakes fill all slots, and other clients still get in.
TEST_F(TlsListenerTest, S7_HandshakesThatNeverEndHoldUpNobody) {
  Start({.handshakes = {.endpoint = "client", .handshakes_max = 100}});
  std::vector<int> stalled;
  for (int i = 0; i < 300; ++i) {
    stalled.push_back(ConnectTo(Address()));
    send(stalled.back(), "\x16\x03\x01", 3, MSG_NOSIGNAL);
  }
  for (int i = 0; i < 20; ++i) {
    EXPECT_THAT(TlsClient(Address(), {.ca_file = authority_.file()}).Get("/x"), StartsWith(kOk));
  }
  EXPECT_TRUE(Eventually([&] { return listener_->refused_handshakes() >= 200; }));
  for (const int fd : stalled) close(fd);
}

}  // namespace
}  // namespace keel::server
