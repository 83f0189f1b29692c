#pragma once

// Forks a child process and exchanges lines of text with it.

#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "absl/status/statusor.h"

namespace keel::bench {

// Owns one end of a socket pair. Blocking. Thread-compatible.
class LineSocket {
 public:
  explicit LineSocket(int fd) : fd_(fd) {}
  ~LineSocket();
  LineSocket(const LineSocket&) = delete;
  LineSocket& operator=(const LineSocket&) = delete;

  // Sends `line`. If the peer has closed the socket, the next Receive() reports it. REQUIRES: `line` has no newline.
  void Send(std::string line) const;
  // Returns nullopt if the peer has closed the socket.
  std::optional<std::string> Receive();

  // Waits until one of `sockets` has input or a closed peer, and returns that socket's index.
  static size_t AwaitAny(std::span<const LineSocket* const> sockets);

 private:
  const int fd_;
  std::string received_;
};

// The child is killed when this object is destroyed, and when the parent dies.
class ChildProcess {
 public:
  // The child runs `body` and exits. REQUIRES: this process has one thread, and has not used gRPC.
  static absl::StatusOr<std::unique_ptr<ChildProcess>> Fork(const std::function<void(LineSocket& parent)>& body);
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  LineSocket& socket() { return socket_; }

 private:
  explicit ChildProcess(int fd) : socket_(fd) {}

  pid_t pid_ = -1;
  LineSocket socket_;
};

}  // namespace keel::bench
