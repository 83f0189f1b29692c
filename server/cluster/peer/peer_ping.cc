#include "server/cluster/peer/peer_ping.h"

#include <chrono>
#include <utility>

#include "base/clock.h"
#include "proto/health.pb.h"

namespace keel::server {
namespace {

constexpr char kCheck[] = "/grpc.health.v1.Health/Check";

}  // namespace

PeerPing::PeerPing(absl::Duration interval, absl::Duration timeout, std::function<std::vector<Peer>()> peers,
                   std::function<void(raft::MemberId, absl::Duration)> answered)
    : interval_(interval), timeout_(timeout), peers_(std::move(peers)), answered_(std::move(answered)) {
  job_.Start();
}

void PeerPing::Stop() {
  calls_.Stop();
  job_.Stop();
}

absl::Duration PeerPing::Step() {
  for (const Peer& peer : peers_()) {
    const auto begin = std::chrono::steady_clock::now();
    const auto answer = calls_.AskAndWait<grpc::health::v1::HealthCheckResponse>(
        peer.channel.get(), kCheck, grpc::health::v1::HealthCheckRequest(), Clock::Real().Now() + timeout_);
    if (answer.ok()) answered_(peer.id, absl::FromChrono(std::chrono::steady_clock::now() - begin));
  }
  return interval_;
}

}  // namespace keel::server
