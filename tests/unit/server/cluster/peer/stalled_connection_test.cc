#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <deque>
#include <thread>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "base/check.h"
#include "base/clock.h"
#include "tests/unit/server/cluster/peer/peer_fixture.h"

namespace keel::server {
namespace {

// Forwards connections to a port of this machine, and can close or stall each of them. A new connection carries
// nothing until `setup_time` has passed.
class StallingProxy {
 public:
  StallingProxy(uint16_t port, uint16_t target_port, absl::Duration setup_time = absl::ZeroDuration())
      : target_port_(target_port), setup_time_(setup_time) {
    const sockaddr_in address = Loopback(port);
    KEEL_CHECK(bind(listener_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
    KEEL_CHECK(listen(listener_, SOMAXCONN) == 0);
    acceptor_ = std::thread([this] { AcceptAll(); });
  }
  ~StallingProxy() {
    shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    close(listener_);
    for (Connection& connection : connections_) {
      connection.ShutDown();
      for (std::thread& copier : connection.copiers) copier.join();
      close(connection.client);
      close(connection.server);
    }
  }
  StallingProxy(const StallingProxy&) = delete;
  StallingProxy& operator=(const StallingProxy&) = delete;

  size_t accepted() {
    absl::MutexLock lock(&mutex_);
    return connections_.size();
  }

  // Closes the first `count` connections, and silently drops all bytes of the others. New connections work.
  void CloseFirstAndStallOthers(size_t count) {
    absl::MutexLock lock(&mutex_);
    for (size_t i = count; i < connections_.size(); ++i) connections_[i].stalled = true;
    for (size_t i = 0; i < count; ++i) connections_[i].ShutDown();
  }

 private:
  struct Connection {
    void ShutDown() const {
      shutdown(client, SHUT_RDWR);
      shutdown(server, SHUT_RDWR);
    }
    void Copy(int from, int to) const {
      std::array<char, 4096> buffer;
      while (true) {
        const ssize_t size = recv(from, buffer.data(), buffer.size(), 0);
        if (size <= 0) break;
        if (!stalled && send(to, buffer.data(), static_cast<size_t>(size), MSG_NOSIGNAL) != size) break;
      }
      if (!stalled) ShutDown();
    }

    int client = -1;
    int server = -1;
    std::atomic<bool> stalled = false;
    std::array<std::thread, 2> copiers;
  };

  static sockaddr_in Loopback(uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }

  void AcceptAll() {
    while (true) {
      const int client = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
      if (client < 0) return;
      absl::SleepFor(setup_time_);
      const int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
      const sockaddr_in target = Loopback(target_port_);
      KEEL_CHECK(connect(server, reinterpret_cast<const sockaddr*>(&target), sizeof target) == 0);
      absl::MutexLock lock(&mutex_);
      Connection& connection = connections_.emplace_back();
      connection.client = client;
      connection.server = server;
      connection.copiers = {std::thread(&Connection::Copy, &connection, client, server),
                            std::thread(&Connection::Copy, &connection, server, client)};
    }
  }

  const uint16_t target_port_;
  const absl::Duration setup_time_;
  const int listener_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  absl::Mutex mutex_;
  std::deque<Connection> connections_;  // Guarded by mutex_ while the acceptor runs.
  std::thread acceptor_;
};

absl::Status ForwardOneRenewal(PeerNetwork& network, raft::MemberId leader) {
  absl::Notification done;
  absl::Status status;
  network.Renew(leader, {storage::LeaseId(3)}, Clock::Real().Now() + kGenerous,
                [&](const absl::StatusOr<std::vector<int64_t>>& ttls) {
                  status = ttls.status();
                  done.Notify();
                });
  done.WaitForNotification();
  return status;
}

TEST_F(PeerNetworkTest, ADistantPeerGetsAnElectionTimeoutToAnswer) {
  auto b = StartMember(2);
  const Url proxy_url = FreeUrl();
  const StallingProxy proxy(proxy_url.port, urls_[b_].port, absl::Milliseconds(1200));
  auto options = OptionsFor(a_);
  options.peers = {{.id = b_, .urls = {proxy_url}}};
  options.election_timeout = absl::Seconds(15);
  auto a = StartMember(options);
  ASSERT_TRUE(AwaitConnected(*a->network, 1));
  EXPECT_EQ(ForwardOneRenewal(*a->network, b_), absl::OkStatus());
}

// Unary calls do not share the Raft stream's connection. When the stream reconnects after a partition, the calls must
// reconnect too, because their old connection may still be in TCP backoff.
TEST_F(PeerNetworkTest, CallsGetANewConnectionAfterTheStreamBroke) {
  auto b = StartMember(2);
  const Url proxy_url = FreeUrl();
  auto options = OptionsFor(a_);
  options.peers = {{.id = b_, .urls = {proxy_url}}};
  auto a = StartMember(options);
  // Start the proxy last, so that `a->node` cannot miss the notification that the stream has connected.
  StallingProxy proxy(proxy_url.port, urls_[b_].port);
  ASSERT_EQ(a->node.AwaitReachable(1).size(), 1u);
  const size_t stream_connections = proxy.accepted();
  ASSERT_EQ(ForwardOneRenewal(*a->network, b_), absl::OkStatus());
  ASSERT_GT(proxy.accepted(), stream_connections);

  proxy.CloseFirstAndStallOthers(stream_connections);
  ASSERT_GE(a->node.AwaitReachable(2).size(), 2u);
  EXPECT_EQ(ForwardOneRenewal(*a->network, b_), absl::OkStatus());
}

}  // namespace
}  // namespace keel::server
