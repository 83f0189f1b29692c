#include "tests/proof/fuzz/memory_connection.h"

#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <span>

#include "base/check.h"

namespace keel::fuzz {
namespace {

MemoryConnection* open_connection = nullptr;

}  // namespace

ssize_t RecvFromMemory(int fd, void* out, size_t size, int flags) asm("__wrap_recv");
ssize_t SendmsgToMemory(int fd, const msghdr* message, int flags) asm("__wrap_sendmsg");

ssize_t RecvFromMemory(int /*fd*/, void* out, size_t size, int /*flags*/) {
  KEEL_CHECK(open_connection != nullptr);
  return open_connection->ServerReads(static_cast<char*>(out), size);
}

ssize_t SendmsgToMemory(int /*fd*/, const msghdr* message, int /*flags*/) {
  KEEL_CHECK(open_connection != nullptr);
  size_t size = 0;
  for (const iovec& part : std::span(message->msg_iov, message->msg_iovlen)) {
    open_connection->ServerWrites({static_cast<const char*>(part.iov_base), part.iov_len});
    size += part.iov_len;
  }
  return static_cast<ssize_t>(size);
}

MemoryConnection::MemoryConnection(boost::asio::io_context* io) : io_(*io), event_fd_(eventfd(0, EFD_NONBLOCK)) {
  KEEL_CHECK(event_fd_ >= 0 && open_connection == nullptr);
  open_connection = this;
}

MemoryConnection::~MemoryConnection() {
  open_connection = nullptr;
  close(event_fd_);
}

server::Connection MemoryConnection::ServerEnd() const { return server::Connection(dup(event_fd_)); }

void MemoryConnection::Send(std::string_view bytes) {
  unread_.append(bytes);
  RunServer();
}

void MemoryConnection::EndInput() {
  ended_ = true;
  RunServer();
}

ssize_t MemoryConnection::ServerReads(char* out, size_t size) {
  if (unread_.empty() && !ended_) {
    eventfd_t signals = 0;
    eventfd_read(event_fd_, &signals);
    errno = EAGAIN;
    return -1;
  }
  const size_t count = unread_.copy(out, size);
  unread_.erase(0, count);
  return static_cast<ssize_t>(count);
}

void MemoryConnection::RunServer() {
  KEEL_CHECK_EQ(eventfd_write(event_fd_, 1), 0);
  do {
    io_.restart();
  } while (io_.poll() > 0);
}

}  // namespace keel::fuzz
