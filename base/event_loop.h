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

 protected:
  ~EventLoop() = default;
  static void SetOfThisThread(EventLoop* loop) { of_this_thread_ = loop; }

 private:
  static inline thread_local EventLoop* of_this_thread_ = nullptr;
};

}  // namespace keel
