#include <gtest/gtest.h>

#include <atomic>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "tests/unit/server/cluster/peer/peer_fixture.h"
#include "tools/local_cluster/socket_relay.h"

namespace keel::server {
namespace {

using tools::SocketRelay;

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
  const auto answer_late = [](const SocketRelay::Chunk& chunk) {
    if (chunk.is_first && !chunk.is_request) absl::SleepFor(absl::Milliseconds(1200));
    return chunk.Send();
  };
  const auto proxy = SocketRelay::Start(urls_[b_].Target(), answer_late, proxy_url.port).value();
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
  std::atomic<size_t> stream_connections = 0;
  std::atomic<size_t> stalled_below = 0;
  absl::Notification ended;
  const auto stall_calls = [&](const SocketRelay::Chunk& chunk) {
    if (chunk.connection < stalled_below && chunk.connection >= stream_connections) ended.WaitForNotification();
    return chunk.Send();
  };
  // Start the proxy last, so that `a->node` cannot miss the notification that the stream has connected.
  const auto proxy = SocketRelay::Start(urls_[b_].Target(), stall_calls, proxy_url.port).value();
  const absl::Cleanup end = [&] { ended.Notify(); };
  ASSERT_EQ(a->node.AwaitReachable(1).size(), 1u);
  stream_connections = proxy->CountConnections();
  ASSERT_EQ(ForwardOneRenewal(*a->network, b_), absl::OkStatus());
  ASSERT_GT(proxy->CountConnections(), stream_connections.load());

  stalled_below = proxy->CountConnections();
  proxy->Drop([&](size_t connection) { return connection < stream_connections; });
  ASSERT_GE(a->node.AwaitReachable(2).size(), 2u);
  EXPECT_EQ(ForwardOneRenewal(*a->network, b_), absl::OkStatus());
}

}  // namespace
}  // namespace keel::server
