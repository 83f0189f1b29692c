#pragma once

#include <functional>

namespace keel {

// The event loop that a thread runs. Code below a handler can leave work to the loop, and so do once what it would do
// for each of the events that are ready.
class EventLoop {
 public:
  // Null on a thread that runs none.
  static EventLoop* OfThisThread() { return of_this_thread_; }

  // Runs `work` on the loop's thread, after the handlers that are ready. A loop that has ended drops the work.
  virtual void Post(std::function<void()> work) = 0;

  // For a handler of this loop. Runs `work`, which may block, on the calling thread as soon as the handler has
  // returned. The thread runs no loop meanwhile; if `work` is slow, another thread takes the loop over. False: the loop
  // cannot do that now, and `work` is not run.
  virtual bool RunBlocking(std::function<void()> work) = 0;

 protected:
  ~EventLoop() = default;
  static void SetOfThisThread(EventLoop* loop) { of_this_thread_ = loop; }

 private:
  static inline thread_local EventLoop* of_this_thread_ = nullptr;
};

}  // namespace keel
