#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "base/event_loop.h"

namespace keel::raft {

// The event loop of the test's thread, for as long as the object lives.
class ManualEventLoop final : public EventLoop {
 public:
  ManualEventLoop() { SetOfThisThread(this); }
  ~ManualEventLoop() { SetOfThisThread(nullptr); }

  void Post(std::function<void()> work) override { posted_.push_back(std::move(work)); }
  bool RunBlocking(std::function<void()> work) override {
    if (allows_blocking_) Post(std::move(work));
    return allows_blocking_;
  }
  void AllowBlocking() { allows_blocking_ = true; }
  bool has_posted() const { return !posted_.empty(); }

  // Returns how many pieces of work there were.
  size_t RunPosted() {
    const std::vector<std::function<void()>> posted = std::exchange(posted_, {});
    for (const std::function<void()>& work : posted) work();
    return posted.size();
  }

 private:
  bool allows_blocking_ = false;
  std::vector<std::function<void()>> posted_;
};

}  // namespace keel::raft
