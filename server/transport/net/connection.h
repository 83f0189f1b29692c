#pragma once

#include <unistd.h>

#include <memory>
#include <utility>

#include "server/transport/net/tls_session.h"

namespace keel::server {

// A connected socket that does not block, and how it speaks TLS if it does, on the way from one owner to the next.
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
  // Of the other side; null: it has shown none.
  const X509* peer_certificate() const { return tls_ == nullptr ? nullptr : tls_->peer_certificate(); }

  // The caller's from now on.
  int ReleaseSocket() { return std::exchange(fd_, -1); }
  std::unique_ptr<TlsSession> ReleaseTls() { return std::move(tls_); }
  // The ticket counts the connection against a FairShare, and stays with it until it closes.
  std::shared_ptr<void>& ticket() { return ticket_; }

 private:
  int fd_;
  std::unique_ptr<TlsSession> tls_;
  std::shared_ptr<void> ticket_;
};

}  // namespace keel::server
