#pragma once

// How long each peer takes to answer, measured now and then: for dashboards, and for an observer's choice of a feeder.

#include <functional>
#include <memory>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/job.h"
#include "raft/types.h"
#include "server/cluster/peer/peer_calls.h"

namespace keel::server {

// Asks one peer after the other whether it is well (grpc.health.v1). Thread-safe.
class PeerPing {
 public:
  struct Peer {
    raft::MemberId id;
    std::shared_ptr<RpcChannel> channel;
  };

  // `peers` says whom to ask; `answered` hears of those that did. Both in the ping's job.
  PeerPing(absl::Duration interval, absl::Duration timeout, std::function<std::vector<Peer>()> peers,
           std::function<void(raft::MemberId peer, absl::Duration took)> answered);
  ~PeerPing() { Stop(); }
  PeerPing(const PeerPing&) = delete;
  PeerPing& operator=(const PeerPing&) = delete;

  // The next round begins without waiting for the interval.
  void Hurry() { job_.Wake(); }
  // Cancels the question under way. Idempotent, blocks.
  void Stop();

 private:
  absl::Duration Step();

  const absl::Duration interval_;
  const absl::Duration timeout_;
  const std::function<std::vector<Peer>()> peers_;
  const std::function<void(raft::MemberId, absl::Duration)> answered_;
  PeerCalls calls_;

  Job job_{"peer-ping", [this] { return Step(); }};
};

}  // namespace keel::server
