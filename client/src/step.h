#pragma once

// A recipe's algorithm is written once, as coroutines, for its blocking and its asynchronous calls.
//
// Arguments that are references must live until the step has ended. GCC 12 destroys temporary aggregates in a co_await
// expression twice, so arguments are put into variables first.

#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "keel/future.h"

namespace keel::client {

// How a step waits for the cluster.
enum class Waiting {
  kBlock,    // The step runs on the caller's thread, and has ended when it returns.
  kSuspend,  // The step continues on an I/O thread or the recipes' thread, so what awaits it must not block.
};

template <typename T>
using Step = Future<absl::StatusOr<T>>;

// The producer's end of a Future. It is called once, and continues the waiting coroutine on the calling thread.
template <typename T>
class Promise {
 public:
  Future<T> future() const { return Future<T>(state_); }
  void operator()(T value) const {
    const auto state = state_;  // The coroutine may destroy this object.
    state->set_value(std::move(value));
    state->Publish(nullptr);
  }

 private:
  std::shared_ptr<FutureState<T>> state_ = std::make_shared<FutureState<T>>();
};

template <typename T>
Future<T> ReadyFuture(T value) {
  const Promise<T> promise;
  promise(std::move(value));
  return promise.future();
}

// Passes the result of `future` to `done`, on the thread that produces it.
template <typename T, typename Done>
void WhenReady(Future<T> future, Done done) {
  const auto forward = [](Future<T> awaited, Done receiver) -> Future<bool> {
    T result = co_await awaited;
    receiver(std::move(result));
    co_return true;
  };
  (void)forward(std::move(future), std::move(done));
}

}  // namespace keel::client
