#pragma once

#include <boost/asio/io_context.hpp>
#include <string>
#include <string_view>

#include "server/transport/net/connection.h"

namespace keel::fuzz {

// The client's end of an in-memory connection. The linker redirects recv() and sendmsg() to this class, and an eventfd
// wakes the I/O loop. So the fuzz target decides exactly which bytes each read returns.
//
// At most one exists at a time. Owned by one thread, which also runs the server's end.
class MemoryConnection {
 public:
  explicit MemoryConnection(boost::asio::io_context* io);
  ~MemoryConnection();
  MemoryConnection(const MemoryConnection&) = delete;
  MemoryConnection& operator=(const MemoryConnection&) = delete;

  server::Connection ServerEnd() const;

  // Send() and EndInput() both run the server until it is idle.
  void Send(std::string_view bytes);
  void EndInput();

  const std::string& received() const { return received_; }

  // These implement the server's recv() and sendmsg().
  ssize_t ServerReads(char* out, size_t size);
  void ServerWrites(std::string_view bytes) { received_.append(bytes); }

 private:
  void RunServer();

  boost::asio::io_context& io_;
  const int event_fd_;
  std::string unread_;
  bool ended_ = false;
  std::string received_;
};

}  // namespace keel::fuzz
