#pragma once

#include <atomic>
#include <cstdint>

#include "base/run_queue.h"
#include "proto/console.pb.h"
#include "server/store/member.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// Returns the member's current status and metrics. This takes about as long as a scrape of /metrics.
console::SampleResponse SampleOf(const Member& member);

// Serves this member's status and metrics to its peers, even if its own web console is disabled. Thread-safe.
class SampleService {
 public:
  // The service must outlive `methods`.
  void AddTo(RpcMethods* methods);
  // Callers get kUnavailable until this is called. `member` must be fully built, and stay usable until Stop().
  void Serve(const Member* member) { member_.store(member, std::memory_order_release); }
  // Blocks until the worker has stopped.
  void Stop() { worker_.Stop(); }

 private:
  std::atomic<const Member*> member_ = nullptr;
  RunQueue worker_{"samples"};  // Keeps the slow sampling off the peer port's threads.
};

}  // namespace keel::server
