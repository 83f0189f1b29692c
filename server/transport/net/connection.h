#pragma once

#include <unistd.h>

#include <memory>
#include <utility>

#include "server/transport/net/tls_session.h"

namespace keel::server {

// Carries a connected, non-blocking socket and its TLS session, if any, from one owner to the next.
class Connection {
 public:
  explicit Connection(int fd, std::unique_ptr<TlsSession> tls = nullptr) : fd_(fd), tls_(std::move(tls)) {}
  Connection(Connection&& other) noexcept
      : fd_(std::exchange(other.fd_, -1)), tls_(std::move(other.tls_)), ticket_(std::move(other.ticket_)) {}
  Connection& operator=(Connection&&) = delete;
  ~Connection() {
    if (fd_ >= 0) close(fd_);
  }

  int fd() const { return fd_; }
  bool is_tls() const { return tls_ != nullptr; }
  // Returns the other side's certificate, or null if it has shown none.
  const X509* peer_certificate() const { return tls_ == nullptr ? nullptr : tls_->peer_certificate(); }

  // The caller takes ownership of the socket.
  int ReleaseSocket() { return std::exchange(fd_, -1); }
  std::unique_ptr<TlsSession> ReleaseTls() { return std::move(tls_); }
  // The ticket counts this connection against the client's connection limit until it closes.
  std::shared_ptr<void>& ticket() { return ticket_; }

 private:
  int fd_;
  std::unique_ptr<TlsSession> tls_;
  std::shared_ptr<void> ticket_;
};

}  // namespace keel::server
