#pragma once

#include <sys/socket.h>
#include <sys/uio.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "server/transport/net/client_origin.h"
#include "server/transport/net/connection.h"
#include "server/transport/net/tls_session.h"

namespace keel::server {

// A non-blocking connection, with or without TLS. One thread may read while another writes. All other methods belong to
// the I/O thread.
class ByteStream {
 public:
  ByteStream(boost::asio::io_context& context, Connection connection)
      : tls_(connection.ReleaseTls()), descriptor_(context), ticket_(std::move(connection.ticket())) {
    const int fd = connection.ReleaseSocket();
    boost::system::error_code error;
    descriptor_.assign(fd, error);
    if (error) close(fd);
  }

  // Returns false if the socket could not be registered or has been closed.
  bool is_open() const { return descriptor_.is_open(); }
  bool is_tls() const { return tls_ != nullptr; }
  int fd() { return descriptor_.native_handle(); }
  const std::shared_ptr<const ClientOrigin>& origin() {
    if (origin_ == nullptr) origin_ = std::make_shared<ClientOrigin>(OriginOf(fd(), tls_.get()));
    return origin_;
  }
  // Returns the TLS error of a failed Read(). If it is empty, errno has the reason.
  std::string error() const { return tls_ == nullptr ? "" : tls_->error(); }

  // These work like recv() and send(), including errno. A Read() that does not fill `out` leaves nothing buffered, so
  // AwaitInput() can follow. After EAGAIN, Write() must be called with the same bytes again.
  ssize_t Read(char* out, size_t size) {
    return tls_ == nullptr ? recv(fd(), out, size, MSG_DONTWAIT) : tls_->Read(out, size);
  }
  ssize_t Write(const char* bytes, size_t size) {
    if (tls_ == nullptr) return send(fd(), bytes, size, MSG_DONTWAIT | MSG_NOSIGNAL);
    const iovec part = {.iov_base = const_cast<char*>(bytes), .iov_len = size};
    return tls_->Write({&part, 1});
  }
  // Writes several buffers at once. None may be empty.
  ssize_t Write(std::span<const iovec> parts) {
    if (tls_ != nullptr) return tls_->Write(parts);
    msghdr message{};
    message.msg_iov = const_cast<iovec*>(parts.data());
    message.msg_iovlen = parts.size();
    return sendmsg(fd(), &message, MSG_DONTWAIT | MSG_NOSIGNAL);
  }

  // Calls `ready` when input is available, or with an error code if the stream is closed or Cancel() is called.
  template <typename Ready>
  void AwaitInput(Ready ready) {
    descriptor_.async_wait(boost::asio::posix::stream_descriptor::wait_read, std::move(ready));
  }
  template <typename Ready>
  void AwaitRoom(Ready ready) {
    descriptor_.async_wait(boost::asio::posix::stream_descriptor::wait_write, std::move(ready));
  }
  void Cancel() {
    boost::system::error_code ignored;
    descriptor_.cancel(ignored);
  }

  // Shuts down the sending side.
  void EndWrites() {
    if (tls_ != nullptr) tls_->SayGoodbye();
    shutdown(fd(), SHUT_WR);
  }
  void Close() {
    boost::system::error_code ignored;
    descriptor_.close(ignored);
    ticket_ = nullptr;
  }
  // Hands the connection to a new owner, and leaves this stream closed.
  Connection Release() {
    Connection connection(descriptor_.release(), std::move(tls_));
    connection.ticket() = std::move(ticket_);
    return connection;
  }

 private:
  std::unique_ptr<TlsSession> tls_;  // Null for plain text.
  boost::asio::posix::stream_descriptor descriptor_;
  std::shared_ptr<void> ticket_;
  std::shared_ptr<const ClientOrigin> origin_;
};

}  // namespace keel::server
