#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <utility>

#include "base/event_loop.h"
#include "raft/mailbox.h"

namespace keel::raft {

// Lets an event loop take one turn for all the inputs that its ready handlers push. That batches as a hand-over to the
// raft thread does, without the context switches.
//
// Thread-safe. Held by a shared_ptr, because a loop may outlive the node.
class PostedTurns : public std::enable_shared_from_this<PostedTurns> {
 public:
  explicit PostedTurns(std::function<void(ProducerThread)> take_turn) : take_turn_(std::move(take_turn)) {}

  // To be called on the thread of `loop` after a push. One loop never relies on the turn of another, which may be busy.
  void Request(EventLoop* loop, ProducerThread producer);
  // Waits for the running turns, and cancels all others. Not to be called in a turn.
  void Close();

 private:
  // Used only by the thread of its loop.
  struct LoopState {
    bool has_posted = false;
    ProducerThread producer = ProducerThread::kMustNotWait;  // kMayWait once the loop has pushed as such.
  };

  LoopState* StateOf(const EventLoop* loop);
  void Run(LoopState* state);

  std::shared_mutex mu_;
  std::function<void(ProducerThread)> take_turn_;  // Guarded by mu_; empty once closed.
  std::mutex loops_mu_;
  std::map<const EventLoop*, LoopState> loops_;  // Guarded by loops_mu_; one entry per I/O thread, never erased.
};

}  // namespace keel::raft
