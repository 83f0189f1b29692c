#pragma once

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <thread>

#include "server/transport/net/detached_tasks.h"

namespace keel::server {

// What connections share that this process makes to others: the thread that dials and reads them, and name lookups. Its
// context takes work from any thread.
class ClientIo {
 public:
  // `name` is the thread's, a literal.
  explicit ClientIo(const char* name);
  ~ClientIo() { Stop(); }
  ClientIo(const ClientIo&) = delete;
  ClientIo& operator=(const ClientIo&) = delete;

  boost::asio::io_context& context() { return context_; }
  // They report to the context.
  DetachedTasks& lookups() { return lookups_; }

  // What is still waiting is dropped. Idempotent; not from the thread itself.
  void Stop();

 private:
  boost::asio::io_context context_{1};
  DetachedTasks lookups_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_;
  std::thread thread_;
};

}  // namespace keel::server
