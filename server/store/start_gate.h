#pragma once

#include <atomic>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "raft/node.h"

namespace keel::server {

// Holds back local reads until a restarted member's state is as new as before the restart. The member starts from the
// last flushed state, and replays later entries once a leader has said how much of the log is committed. Until then a
// local read would go back in time, and a new watch would deliver old changes as new.
//
// The gate opens for good once the member has applied an entry that it proposed after its start, or all entries up to a
// read index. Thread-safe.
class StartGate {
 public:
  bool is_open() const { return state_->load(std::memory_order_acquire); }
  // Call this when the member has applied an entry that was proposed after its start.
  void Open() {
    if (!is_open()) state_->store(true, std::memory_order_release);
  }

  // Calls `done` with OK at once if the gate is open. Otherwise it waits for a read index, with the errors and on the
  // threads of Node::ReadIndex.
  template <typename Done>
  void Await(raft::Node* node, absl::Time deadline, Done done) {
    if (is_open()) return done(absl::OkStatus());
    node->ReadIndex(deadline,
                    [state = state_, done = std::move(done)](const absl::Status& status, raft::Index) mutable {
                      if (status.ok()) state->store(true, std::memory_order_release);
                      done(status);
                    });
  }

 private:
  // Shared with pending reads, which may outlive the gate.
  const std::shared_ptr<std::atomic<bool>> state_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace keel::server
