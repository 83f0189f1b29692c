#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"

namespace keel::client {

// Lets an object's destructor wait for the callbacks of its asynchronous calls, even though one of those callbacks may
// be what destroys the object. Thread-safe.
class PendingCallbacks {
 public:
  using Done = std::function<void(absl::Status)>;

  // Wraps `done`. The result must be called exactly once.
  Done Track(Done done) {
    absl::MutexLock lock(&state_->mu);
    ++state_->pending;
    return [state = state_, done = std::move(done)](absl::Status status) {
      state->mu.Lock();
      const auto running = state->running.insert(std::this_thread::get_id());
      state->mu.Unlock();
      done(std::move(status));
      absl::MutexLock ended(&state->mu);
      state->running.erase(running);
      --state->pending;
    };
  }

  // Blocks until every callback has returned, except those that this thread is running.
  void Wait() {
    const auto only_ours = [this, thread = std::this_thread::get_id()] {
      return state_->pending == state_->running.count(thread);
    };
    absl::MutexLock lock(&state_->mu, absl::Condition(&only_ours));
  }

 private:
  struct State {
    absl::Mutex mu;
    size_t pending = 0;
    std::multiset<std::thread::id> running;
  };

  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace keel::client
