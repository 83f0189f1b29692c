#pragma once

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <thread>

#include "absl/status/status.h"
#include "server/transport/net/detached_tasks.h"

namespace keel::server {

// The thread that dials and reads outgoing connections, and their name lookups. Any thread may post work to its
// context.
class ClientIo {
 public:
  // `name` names the thread, and must be a string literal.
  explicit ClientIo(const char* name);
  ~ClientIo() { Stop(); }
  ClientIo(const ClientIo&) = delete;
  ClientIo& operator=(const ClientIo&) = delete;

  // Fails if the process had no descriptors for the context. A socket or a timer on it would then throw.
  const absl::Status& status() const { return status_; }
  boost::asio::io_context& context() { return context_; }
  // Runs DNS lookups, which post their results to context().
  DetachedTasks& lookups() { return lookups_; }

  // Drops the pending work. Idempotent. The I/O thread itself must not call this.
  void Stop();

 private:
  boost::asio::io_context context_{1};
  const absl::Status status_;
  DetachedTasks lookups_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_;
  std::thread thread_;
};

}  // namespace keel::server
