#pragma once

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"

namespace keel::server {

// The world of one I/O thread. Whoever has something for it holds it by a shared_ptr, so that what comes late finds it
// still there, if only to be dropped. Thread-safe but for the context, which is the I/O thread's once Start() has been
// called.
class IoLoop {
 public:
  IoLoop() = default;
  IoLoop(const IoLoop&) = delete;
  IoLoop& operator=(const IoLoop&) = delete;

  boost::asio::io_context& context() { return context_; }

  // `name` is the thread's, a literal. Once.
  void Start(const char* name);
  bool is_this_thread() const { return of_this_thread_ == this; }

  // Runs `work` on the I/O thread; when that has ended, drops it at once.
  void Post(std::function<void()> work);

  // Waits until nothing is left for the thread to wait for, if it was started, and then does here what came too late
  // for it. From now on there is no thread. Idempotent.
  void Join();

 private:
  static inline thread_local const IoLoop* of_this_thread_ = nullptr;
  boost::asio::io_context context_{1};
  std::optional<boost::asio::executor_work_guard<boost::asio::io_context::executor_type>> work_;
  std::thread thread_;
  absl::Mutex mu_;
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace keel::server
