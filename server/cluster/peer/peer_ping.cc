#include "server/cluster/peer/peer_ping.h"

#include <chrono>
#include <utility>

#include "base/clock.h"
#include "base/thread_name.h"
#include "base/timed_wait.h"
#include "proto/health.pb.h"

namespace keel::server {
namespace {

constexpr char kCheck[] = "/grpc.health.v1.Health/Check";

}  // namespace

PeerPing::PeerPing(absl::Duration interval, absl::Duration timeout, std::function<std::vector<Peer>()> peers,
                   std::function<void(raft::MemberId, absl::Duration)> answered)
    : interval_(interval),
      timeout_(timeout),
      peers_(std::move(peers)),
      answered_(std::move(answered)),
      thread_([this] { Run(); }) {}

void PeerPing::Hurry() {
  absl::MutexLock lock(&mu_);
  hurried_ = true;
}

void PeerPing::Stop() {
  {
    absl::MutexLock lock(&mu_);
    stopping_ = true;
  }
  calls_.Stop();
  if (thread_.joinable()) thread_.join();
}

void PeerPing::Run() {
  NameThread("peer-ping");
  while (true) {
    for (const Peer& peer : peers_()) {
      const auto begin = std::chrono::steady_clock::now();
      const auto answer = calls_.AskAndWait<grpc::health::v1::HealthCheckResponse>(
          peer.channel.get(), kCheck, grpc::health::v1::HealthCheckRequest(), Clock::Real().Now() + timeout_);
      if (answer.ok()) answered_(peer.id, absl::FromChrono(std::chrono::steady_clock::now() - begin));
    }
    absl::MutexLock lock(&mu_);
    AwaitFor(&mu_, absl::Condition(this, &PeerPing::IsWoken), interval_);
    if (stopping_) return;
    hurried_ = false;
  }
}

}  // namespace keel::server
