#pragma once

#include <boost/asio/io_context.hpp>
#include <string>
#include <string_view>

#include "server/transport/net/connection.h"

namespace keel::fuzz {

// The client's end of a connection that has no socket: the linker sends the program's recv() and sendmsg() here, and an
// eventfd tells the I/O loop when there is input. So each read returns exactly the piece that the target has chosen.
//
// At most one exists at a time. Owned by one thread, which also runs the server's end.
class MemoryConnection {
 public:
  explicit MemoryConnection(boost::asio::io_context* io);
  ~MemoryConnection();
  MemoryConnection(const MemoryConnection&) = delete;
  MemoryConnection& operator=(const MemoryConnection&) = delete;

  server::Connection ServerEnd() const;

  // Both return when the server has nothing left to do.
  void Send(std::string_view bytes);
  void EndInput();

  const std::string& received() const { return received_; }

  // What recv() and sendmsg() do.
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
