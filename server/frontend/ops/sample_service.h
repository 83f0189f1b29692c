#pragma once

#include <atomic>
#include <cstdint>

#include "base/run_queue.h"
#include "proto/console.pb.h"
#include "server/store/member.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// What `member` says of itself now. Takes about as long as a scrape of /metrics.
console::SampleResponse SampleOf(const Member& member);

// Gives peers this member's sample, also when its own console is switched off. Thread-safe.
class SampleService {
 public:
  // Outlives the methods.
  void AddTo(RpcMethods* methods);
  // Until then callers get kUnavailable. `member` is complete, and usable until Stop().
  void Serve(const Member* member) { member_.store(member, std::memory_order_release); }
  // Blocks.
  void Stop() { worker_.Stop(); }

 private:
  std::atomic<const Member*> member_ = nullptr;
  RunQueue worker_{"samples"};  // The threads of the peer port carry heartbeats.
};

}  // namespace keel::server
