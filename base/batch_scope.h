#pragma once

#include <functional>
#include <utility>

#include "absl/container/inlined_vector.h"

namespace keel {

// Opened by a thread that is about to run a batch of completions. Code below the completions can leave work to the end
// of the scope, and so do once what it would do for each completion, such as writing to a socket.
//
// The scope's owner must not block inside the scope, and must hold no lock at its end. Scopes may nest.
class BatchScope {
 public:
  // Bounds how long the end of a scope takes.
  static constexpr size_t kDeferredMax = 4;

  BatchScope() : outer_(std::exchange(innermost_, this)) {}
  ~BatchScope() {
    innermost_ = outer_;
    for (const std::function<void()>& work : deferred_) work();
  }
  BatchScope(const BatchScope&) = delete;
  BatchScope& operator=(const BatchScope&) = delete;

  // Whether the calling thread is in a scope that takes more work.
  static bool HasRoom() { return innermost_ != nullptr && innermost_->deferred_.size() < kDeferredMax; }
  // REQUIRES: HasRoom().
  static void Defer(std::function<void()> work) { innermost_->deferred_.push_back(std::move(work)); }

 private:
  static inline thread_local BatchScope* innermost_ = nullptr;
  BatchScope* const outer_;
  absl::InlinedVector<std::function<void()>, kDeferredMax> deferred_;
};

}  // namespace keel
