#include "benchmarks/keel_bench/child_process.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <vector>

namespace keel::bench {

LineSocket::~LineSocket() { close(fd_); }

void LineSocket::Send(std::string line) const {
  line += '\n';
  while (!line.empty()) {
    const ssize_t sent = send(fd_, line.data(), line.size(), MSG_NOSIGNAL);
    if (sent < 0 && errno == EINTR) continue;
    if (sent < 0) return;
    line.erase(0, static_cast<size_t>(sent));
  }
}

std::optional<std::string> LineSocket::Receive() {
  while (received_.find('\n') == std::string::npos) {
    std::array<char, 4096> buffer{};
    const ssize_t size = recv(fd_, buffer.data(), buffer.size(), 0);
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) return std::nullopt;
    received_.append(buffer.data(), static_cast<size_t>(size));
  }
  std::string line = received_.substr(0, received_.find('\n'));
  received_.erase(0, line.size() + 1);
  return line;
}

size_t LineSocket::AwaitAny(std::span<const LineSocket* const> sockets) {
  std::vector<pollfd> polled;
  for (const LineSocket* socket : sockets) polled.push_back({.fd = socket->fd_, .events = POLLIN, .revents = 0});
  while (true) {
    for (size_t i = 0; i < sockets.size(); ++i) {
      if (!sockets[i]->received_.empty() || polled[i].revents != 0) return i;
    }
    poll(polled.data(), polled.size(), -1);
  }
}

absl::StatusOr<std::unique_ptr<ChildProcess>> ChildProcess::Fork(const std::function<void(LineSocket& parent)>& body) {
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) != 0) return absl::ErrnoToStatus(errno, "socketpair");
  std::unique_ptr<ChildProcess> child(new ChildProcess(ends[0]));
  LineSocket to_parent(ends[1]);
  const pid_t parent = getpid();
  child->pid_ = fork();
  if (child->pid_ < 0) return absl::ErrnoToStatus(errno, "fork");
  if (child->pid_ > 0) return child;

  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() == parent) body(to_parent);  // Skips the body if the parent died before prctl().
  _exit(0);                                  // Skips destructors, which would kill the parent's other children.
}

ChildProcess::~ChildProcess() {
  if (pid_ <= 0) return;
  kill(pid_, SIGKILL);
  waitpid(pid_, nullptr, 0);
}

}  // namespace keel::bench
