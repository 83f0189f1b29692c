#pragma once

#include <atomic>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "raft/node.h"

namespace keel::server {

// Holds back what a member could answer from its own state before that state is as new as it was when the member last
// ran. A start finds the state as of its last flush; what came after is replayed from the log once a leader has told
// how much of it is committed. Until then a local read would show clients the past, and a watch from now on would
// deliver old changes as new.
//
// The gate opens, for good, once the member has applied something from after its start: an entry of its own, or all up
// to a read point. Thread-safe.
class StartGate {
 public:
  bool is_open() const { return state_->load(std::memory_order_acquire); }
  // The member has applied something from after its start.
  void Open() {
    if (!is_open()) state_->store(true, std::memory_order_release);
  }

  // `done` gets OK once the gate is open: at once on the calling thread if it is, else by a read point, with the errors
  // and on the threads of Node::ReadIndex.
  template <typename Done>
  void Await(raft::Node* node, absl::Time deadline, Done done) {
    if (is_open()) return done(absl::OkStatus());
    node->ReadIndex(deadline, [state = state_, done = std::move(done)](absl::Status status, raft::Index) mutable {
      if (status.ok()) state->store(true, std::memory_order_release);
      done(std::move(status));
    });
  }

 private:
  // Shared with reads that may end after the gate's owner.
  const std::shared_ptr<std::atomic<bool>> state_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace keel::server
