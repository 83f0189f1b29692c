// keel-null-server: answers puts and reads at once and stores nothing. Its rate is what the load generator and the
// kernel allow. Takes keeld's command line, of which only --listen-client-urls=URL counts.

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <iostream>
#include <span>
#include <string>
#include <string_view>

#include "absl/container/node_hash_map.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/descriptor_limit.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "benchmarks/null_server/null_session.h"
#include "server/net/listen_socket.h"

namespace keel::bench {
namespace {

// One thread with blocking writes: a load generator always reads.
class NullServer {
 public:
  explicit NullServer(int listener) : listener_(listener) { Register(listener); }

  // Returns only if no more connections can be accepted.
  absl::Status Run() {
    std::array<epoll_event, 256> events{};
    while (true) {
      const int ready = epoll_wait(epoll_, events.data(), events.size(), -1);
      for (const epoll_event& event : std::span(events).first(ready < 0 ? 0 : static_cast<size_t>(ready))) {
        const int fd = event.data.fd;
        if (fd == listener_) {
          KEEL_RETURN_IF_ERROR(Accept());
        } else if (!Serve(fd)) {
          sessions_.erase(fd);
          close(fd);
        }
      }
    }
  }

 private:
  void Register(int fd) const {
    epoll_event event{.events = EPOLLIN, .data = {.fd = fd}};
    KEEL_CHECK_EQ(epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event), 0);
  }

  absl::Status Accept() const {
    for (int fd = 0; (fd = accept(listener_, nullptr, nullptr)) >= 0;) {
      const int on = 1;
      setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      Register(fd);
    }
    return errno == EAGAIN || errno == ECONNABORTED ? absl::OkStatus() : absl::ErrnoToStatus(errno, "accept");
  }

  // False: the connection is to be closed.
  bool Serve(int fd) {
    const ssize_t size = recv(fd, buffer_.data(), buffer_.size(), 0);
    if (size <= 0) return false;
    const std::string_view bytes(buffer_.data(), static_cast<size_t>(size));
    if (bytes.starts_with("GET /metrics ") && !sessions_.contains(fd)) {
      std::string page =
          absl::StrCat("HTTP/1.0 200 OK\r\n\r\ngrpc_server_handled_total{grpc_code=\"OK\"} ", answered_, "\n");
      Send(fd, page);
      return false;
    }
    NullSession& session = sessions_[fd];
    const uint64_t before = session.answered();
    if (!session.Receive(bytes)) return false;
    answered_ += session.answered() - before;
    return Send(fd, session.output());
  }

  static bool Send(int fd, std::string& bytes) {
    while (!bytes.empty()) {
      const ssize_t sent = send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (sent < 0) return false;
      bytes.erase(0, static_cast<size_t>(sent));
    }
    return true;
  }

  const int listener_;
  const int epoll_ = epoll_create1(0);
  absl::node_hash_map<int, NullSession> sessions_;
  std::array<char, 256 << 10> buffer_{};
  uint64_t answered_ = 0;
};

absl::Status Run(std::span<char*> arguments) {
  RaiseDescriptorLimit();
  constexpr std::string_view kFlag = "--listen-client-urls=";
  for (const std::string_view argument : arguments) {
    if (!argument.starts_with(kFlag)) continue;
    KEEL_ASSIGN_OR_RETURN(const Url url, ParseUrl(argument.substr(kFlag.size())));
    KEEL_ASSIGN_OR_RETURN(const server::ListenSocket socket, server::OpenListenSocket(url));
    return NullServer(socket.fd).Run();
  }
  return absl::InvalidArgumentError("no address to listen on; give --listen-client-urls=http://127.0.0.1:PORT");
}

}  // namespace
}  // namespace keel::bench

int main(int argc, char** argv) {
  const absl::Status failure = keel::bench::Run({argv, static_cast<size_t>(argc)});
  std::cerr << "keel-null-server: " << failure.message() << "\n";
  return 1;
}
