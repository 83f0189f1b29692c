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
#include "base/event_loop.h"
#include "server/net/standby.h"

namespace keel::server {

// The world of one I/O thread. Whoever has something for it holds it by a shared_ptr, so that what comes late finds it
// still there, if only to be dropped. Thread-safe but for the context, which is the I/O thread's once Start() has been
// called.
class IoLoop final : public EventLoop {
 public:
  IoLoop() = default;
  IoLoop(const IoLoop&) = delete;
  IoLoop& operator=(const IoLoop&) = delete;

  boost::asio::io_context& context() { return context_; }

  // `name` is the thread's, a literal. With `blocking_max` the loop supports RunBlocking(): a standby thread becomes
  // the I/O thread when blocking work has lasted so long. Once.
  void Start(const char* name, std::optional<std::chrono::nanoseconds> blocking_max = std::nullopt);
  bool is_this_thread() const { return OfThisThread() == this; }

  // Runs `work` on the I/O thread; when that has ended, drops it at once.
  void Post(std::function<void()> work) override;
  bool RunBlocking(std::function<void()> work) override;

  // Waits until nothing is left for the thread to wait for, if it was started, and then does here what came too late
  // for it. From now on there is no thread. Idempotent.
  void Join();

 private:
  // Returns when the loop has ended.
  void RunAsActiveThread();

  boost::asio::io_context context_{1};
  std::optional<boost::asio::executor_work_guard<boost::asio::io_context::executor_type>> work_;
  std::function<void()> blocking_work_;  // The I/O thread's.
  std::unique_ptr<Standby> standby_;     // Null: there is no second thread.
  std::thread thread_;
  std::thread second_thread_;
  absl::Mutex mu_;
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace keel::server
