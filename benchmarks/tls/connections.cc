#include "benchmarks/tls/connections.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::bench {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr char kRequest[] = "GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
constexpr int kLookMillis = 100;  // How often the stalling thread checks whether to stop.

struct FreeContext {
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
  void operator()(SSL* ssl) const { SSL_free(ssl); }
};

absl::Status SslError(const char* what) {
  const unsigned long error = ERR_get_error();
  const char* const reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  ERR_clear_error();
  return absl::UnavailableError(absl::StrCat(what, ": ", reason != nullptr ? reason : std::strerror(errno)));
}

absl::StatusOr<int> Connect(uint16_t port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (fd >= 0 && connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return fd;
  const std::string why = std::strerror(errno);
  if (fd >= 0) close(fd);
  return absl::UnavailableError(absl::StrCat("cannot connect to 127.0.0.1:", port, ": ", why));
}

absl::Status AskVersion(SSL* ssl) {
  if (SSL_connect(ssl) != 1) return SslError("handshake");
  if (SSL_write(ssl, kRequest, sizeof kRequest - 1) <= 0) return SslError("request");
  char answer[4096];
  const int size = SSL_read(ssl, answer, sizeof answer);
  if (size <= 0) return SslError("answer");
  constexpr std::string_view kOk = "HTTP/1.1 200";
  if (std::string_view(answer, static_cast<size_t>(size)).substr(0, kOk.size()) != kOk) {
    return absl::UnavailableError("the answer is not HTTP/1.1 200");
  }
  return absl::OkStatus();
}

absl::Status ConnectOnce(SSL_CTX* context, uint16_t port) {
  KEEL_ASSIGN_OR_RETURN(const int fd, Connect(port));
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  // Closing with a reset avoids TIME_WAIT, which would occupy the local port for a minute.
  const linger at_once{.l_onoff = 1, .l_linger = 0};
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
  const std::unique_ptr<SSL, FreeContext> ssl(SSL_new(context));
  SSL_set_fd(ssl.get(), fd);
  absl::Status status = AskVersion(ssl.get());
  close(fd);
  return status;
}

class StalledImpl final : public StalledHandshakes {
 public:
  explicit StalledImpl(uint16_t port) : port_(port) {}
  ~StalledImpl() override {
    stopping_ = true;
    if (keeper_.joinable()) keeper_.join();
    for (const pollfd& each : connections_) close(each.fd);
  }

  absl::Status Start(int count) {
    for (int i = 0; i < count; ++i) {
      KEEL_ASSIGN_OR_RETURN(const int fd, Begin());
      connections_.push_back({.fd = fd, .events = POLLIN});
    }
    keeper_ = std::thread([this] { Keep(); });
    return absl::OkStatus();
  }

 private:
  absl::StatusOr<int> Begin() const {
    // A TLS handshake record that ends in the middle of its length field.
    constexpr char kHalfAHello[] = "\x16\x03\x01\x02";
    KEEL_ASSIGN_OR_RETURN(const int fd, Connect(port_));
    if (send(fd, kHalfAHello, sizeof kHalfAHello - 1, MSG_NOSIGNAL) > 0) return fd;
    close(fd);
    return absl::UnavailableError("a connection was closed at once");
  }

  void Keep() {
    while (!stopping_) {
      if (poll(connections_.data(), connections_.size(), kLookMillis) <= 0) continue;
      for (pollfd& each : connections_) {
        if (each.revents == 0) continue;
        const absl::StatusOr<int> next = Begin();
        if (!next.ok()) continue;
        close(each.fd);
        each.fd = *next;
      }
    }
  }

  const uint16_t port_;
  std::atomic<bool> stopping_ = false;
  std::vector<pollfd> connections_;  // Only the background thread uses these once it runs.
  std::thread keeper_;
};

}  // namespace

absl::Status CountConnections(const TlsTarget& target, int threads, absl::Duration duration, ConnectionCount* count) {
  const std::unique_ptr<SSL_CTX, FreeContext> context(SSL_CTX_new(TLS_client_method()));
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  // Pins the key exchange groups and sends only the chain in `cert_file`, whatever the local OpenSSL configuration.
  SSL_CTX_set1_groups_list(context.get(), "X25519:P-256:P-384");
  SSL_CTX_set_mode(context.get(), SSL_MODE_NO_AUTO_CHAIN);
  if (SSL_CTX_load_verify_locations(context.get(), target.ca_file.c_str(), nullptr) != 1 ||
      SSL_CTX_use_certificate_chain_file(context.get(), target.cert_file.c_str()) != 1 ||
      SSL_CTX_use_PrivateKey_file(context.get(), target.key_file.c_str(), SSL_FILETYPE_PEM) != 1) {
    return SslError("certificates");
  }
  const SteadyClock::time_point end = SteadyClock::now() + absl::ToChronoNanoseconds(duration);
  std::atomic<uint64_t> connections = 0;
  std::vector<absl::Status> failures(static_cast<size_t>(threads));
  std::vector<std::thread> clients;
  clients.reserve(failures.size());
  for (absl::Status& failure : failures) {
    clients.emplace_back([&] {
      for (SteadyClock::time_point begin; failure.ok() && (begin = SteadyClock::now()) < end;) {
        failure = ConnectOnce(context.get(), target.port);
        if (!failure.ok()) return;
        count->latency.Add(absl::FromChrono(SteadyClock::now() - begin));
        ++connections;
      }
    });
  }
  for (std::thread& client : clients) client.join();
  count->connections = connections;
  for (const absl::Status& failure : failures) KEEL_RETURN_IF_ERROR(failure);
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<StalledHandshakes>> StalledHandshakes::Open(uint16_t port, int count) {
  auto stalled = std::make_unique<StalledImpl>(port);
  KEEL_RETURN_IF_ERROR(stalled->Start(count));
  return stalled;
}

}  // namespace keel::bench
