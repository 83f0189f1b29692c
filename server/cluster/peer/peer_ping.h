#pragma once

// How long each peer takes to answer, measured now and then: for dashboards, and for an observer's choice of a feeder.

#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "raft/types.h"
#include "server/cluster/peer/peer_calls.h"

namespace keel::server {

// Asks one peer after the other whether it is well (grpc.health.v1), on a thread of its own. Thread-safe.
class PeerPing {
 public:
  struct Peer {
    raft::MemberId id;
    std::shared_ptr<RpcChannel> channel;
  };

  // `peers` says whom to ask; `answered` hears of those that did. Both on the ping's thread.
  PeerPing(absl::Duration interval, absl::Duration timeout, std::function<std::vector<Peer>()> peers,
           std::function<void(raft::MemberId peer, absl::Duration took)> answered);
  ~PeerPing() { Stop(); }
  PeerPing(const PeerPing&) = delete;
  PeerPing& operator=(const PeerPing&) = delete;

  // The next round begins without waiting for the interval.
  void Hurry();
  // Cancels the question under way. Idempotent, blocks.
  void Stop();

 private:
  void Run();
  bool IsWoken() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return stopping_ || hurried_; }

  const absl::Duration interval_;
  const absl::Duration timeout_;
  const std::function<std::vector<Peer>()> peers_;
  const std::function<void(raft::MemberId, absl::Duration)> answered_;
  PeerCalls calls_;

  absl::Mutex mu_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  bool hurried_ ABSL_GUARDED_BY(mu_) = false;
  std::thread thread_;
};

}  // namespace keel::server
