#pragma once

#include <functional>
#include <utility>

#include "absl/container/inlined_vector.h"

namespace keel {

// A thread opens a scope before it runs a batch of completions. The completions can defer work, such as a write to a
// socket, to the end of the scope, where it runs once for the whole batch.
//
// The scope's owner must not block inside the scope, and must hold no lock at its end. Scopes may nest.
class BatchScope {
 public:
  // A scope holds at most this many deferred tasks, which bounds how long its destructor takes.
  static constexpr size_t kDeferredMax = 4;

  BatchScope() : outer_(std::exchange(innermost_, this)) {}
  ~BatchScope() {
    innermost_ = outer_;
    for (const std::function<void()>& work : deferred_) work();
  }
  BatchScope(const BatchScope&) = delete;
  BatchScope& operator=(const BatchScope&) = delete;

  // Returns whether the calling thread is in a scope that can defer another task.
  static bool HasRoom() { return innermost_ != nullptr && innermost_->deferred_.size() < kDeferredMax; }
  // REQUIRES: HasRoom().
  static void Defer(std::function<void()> work) { innermost_->deferred_.push_back(std::move(work)); }

 private:
  static inline thread_local BatchScope* innermost_ = nullptr;
  BatchScope* const outer_;
  absl::InlinedVector<std::function<void()>, kDeferredMax> deferred_;
};

}  // namespace keel
