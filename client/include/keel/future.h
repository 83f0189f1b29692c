#pragma once

// The result of an asynchronous call, or of a coroutine. keel/coro.h has the calls.
//
//   auto answer = []() -> keel::Future<int> { co_return 21; };
//   auto twice = [](keel::Future<int> number) -> keel::Future<int> { co_return 2 * co_await number; };
//   std::cout << twice(answer()).Wait() << "\n";

#include <condition_variable>
#include <coroutine>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

namespace keel {

// Arranges for `resume` to be called once, for example by posting it to an event loop. It is called on the client's
// threads, so it must neither block nor call `resume` itself.
using Resumer = std::function<void(std::function<void()> resume)>;

namespace client {

// The state that a Future shares with the producer of its result. Thread-safe.
template <typename T>
class FutureState : public std::enable_shared_from_this<FutureState<T>> {
 public:
  // The producer calls one of these two, and then Publish().
  void set_value(T value) { value_.emplace(std::move(value)); }
  void set_exception(std::exception_ptr exception) { exception_ = std::move(exception); }

  // Wakes the consumer. Without a `resumer`, a waiting coroutine continues on this thread.
  void Publish(const Resumer& resumer) {
    {
      const std::lock_guard lock(mu_);
      ready_ = true;
      published_.notify_all();
      if (!waiter_) return;
    }
    if (!resumer) return Resume();
    resumer([self = this->shared_from_this()] { self->Resume(); });
  }

  // Returns false if the result is already there.
  bool Suspend(std::coroutine_handle<> waiter) {
    const std::lock_guard lock(mu_);
    if (!ready_) waiter_ = waiter;
    return !ready_;
  }

  std::coroutine_handle<> TakeWaiter() {
    const std::lock_guard lock(mu_);
    return std::exchange(waiter_, nullptr);
  }

  // Blocks until the result has been published.
  T Take() {
    std::unique_lock lock(mu_);
    published_.wait(lock, [this] { return ready_; });
    if (!value_) std::rethrow_exception(exception_);
    return *std::move(value_);
  }

 private:
  void Resume() {
    if (const std::coroutine_handle<> waiter = TakeWaiter()) waiter.resume();
  }

  std::mutex mu_;
  std::condition_variable published_;
  bool ready_ = false;
  std::coroutine_handle<> waiter_;
  std::optional<T> value_;
  std::exception_ptr exception_;
};

// Waits for a FutureState in a co_await expression.
template <typename T>
class FutureAwaiter {
 public:
  explicit FutureAwaiter(std::shared_ptr<FutureState<T>> state) : state_(std::move(state)) {}
  // A coroutine that is destroyed while it waits must not be resumed.
  ~FutureAwaiter() { state_->TakeWaiter(); }

  bool await_ready() const { return false; }
  bool await_suspend(std::coroutine_handle<> waiter) { return state_->Suspend(waiter); }
  T await_resume() { return state_->Take(); }

 private:
  std::shared_ptr<FutureState<T>> state_;
};

// The promise of a coroutine that returns a Future.
template <typename T, typename Result>
class FuturePromise {
 public:
  // Publishes the result only after the frame is gone, so that the consumer may destroy what the frame referred to.
  struct End : std::suspend_always {
    void await_suspend(std::coroutine_handle<FuturePromise> self) const noexcept {
      const std::shared_ptr<FutureState<T>> state = self.promise().state_;
      self.destroy();
      state->Publish(nullptr);
    }
  };

  Result get_return_object() { return Result(state_); }
  std::suspend_never initial_suspend() const { return {}; }
  End final_suspend() const noexcept { return {}; }
  void return_value(T value) { state_->set_value(std::move(value)); }
  void unhandled_exception() { state_->set_exception(std::current_exception()); }

 private:
  std::shared_ptr<FutureState<T>> state_ = std::make_shared<FutureState<T>>();
};

}  // namespace client

// The result of work that is already running. Take it once, by `co_await` or by Wait(). Destroying a Future discards
// the result and does not stop the work.
//
// Coroutines of other libraries can await it. A function that returns a Future can also be a coroutine itself: it then
// starts at once, and an exception that leaves it is rethrown to whoever takes the result. `T` cannot be void.
template <typename T>
class [[nodiscard]] Future {
 public:
  using promise_type = client::FuturePromise<T, Future>;

  explicit Future(std::shared_ptr<client::FutureState<T>> state) : state_(std::move(state)) {}
  Future(Future&&) noexcept = default;
  Future& operator=(Future&&) noexcept = default;

  // Blocks for the result. It must not run on one of the client's I/O threads, nor on a thread that the work needs.
  T Wait() { return state_->Take(); }
  // Suspends the coroutine until the result is there.
  client::FutureAwaiter<T> operator co_await() { return client::FutureAwaiter<T>(state_); }

 private:
  std::shared_ptr<client::FutureState<T>> state_;
};

}  // namespace keel
