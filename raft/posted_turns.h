#pragma once

#include <atomic>
#include <functional>
#include <memory>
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
  void Run(const EventLoop* loop);

  std::shared_mutex mu_;
  std::function<void(ProducerThread)> take_turn_;  // Guarded by mu_; empty once closed.
  std::atomic<const EventLoop*> posted_on_ = nullptr;
  std::atomic<const EventLoop*> may_wait_ = nullptr;  // The last loop that has pushed as ProducerThread::kMayWait.
};

}  // namespace keel::raft
