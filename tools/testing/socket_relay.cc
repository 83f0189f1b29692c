#include "tools/testing/socket_relay.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>

#include "absl/strings/str_cat.h"

namespace keel::testing {
namespace {

bool SendAll(int fd, const char* bytes, ssize_t size) {
  for (ssize_t done = 0; done < size;) {
    const ssize_t sent = TEMP_FAILURE_RETRY(send(fd, bytes + done, size - done, MSG_NOSIGNAL));
    if (sent < 0) return false;
    done += sent;
  }
  return true;
}

}  // namespace

absl::StatusOr<std::unique_ptr<SocketRelay>> SocketRelay::Start(const std::string& socket_path) {
  std::unique_ptr<SocketRelay> relay(new SocketRelay);
  relay->socket_path_ = socket_path;
  const int fd = relay->listener_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  sockaddr_in address = {.sin_family = AF_INET, .sin_port = 0, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  if (fd < 0 || bind(fd, generic, size) != 0 || listen(fd, SOMAXCONN) != 0 || getsockname(fd, generic, &size) != 0) {
    return absl::ErrnoToStatus(errno, "cannot listen on 127.0.0.1");
  }
  relay->address_ = absl::StrCat("127.0.0.1:", ntohs(address.sin_port));
  relay->acceptor_ = std::thread(&SocketRelay::Listen, relay.get());
  return relay;
}

SocketRelay::~SocketRelay() {
  if (listener_ < 0) return;
  stopping_ = true;
  shutdown(listener_, SHUT_RDWR);  // This wakes the acceptor.
  if (acceptor_.joinable()) acceptor_.join();
  Drop();
  close(listener_);
}

SocketRelay::Link::~Link() {
  shutdown(client, SHUT_RDWR);
  shutdown(server, SHUT_RDWR);
  requests.join();
  responses.join();
  close(client);
  close(server);
}

bool SocketRelay::TargetListens() const {
  const int fd = DialTarget();
  if (fd >= 0) close(fd);
  return fd >= 0;
}

void SocketRelay::SetPaused(bool paused) {
  absl::MutexLock lock(&mu_);
  paused_ = paused;
}

void SocketRelay::Drop() {
  std::list<Link> dropped;  // It is destroyed after the mutex is released, which the links' threads need.
  absl::MutexLock lock(&mu_);
  AcceptPending();
  for (Link& link : links_) link.dropped = true;
  dropped.swap(links_);
}

int SocketRelay::DialTarget() const {
  sockaddr_un address = {.sun_family = AF_UNIX};
  socket_path_.copy(address.sun_path, sizeof address.sun_path - 1);
  const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0 || connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0) return fd;
  close(fd);
  return -1;
}

void SocketRelay::Listen() {
  while (!stopping_) {
    pollfd incoming = {.fd = listener_, .events = POLLIN};
    poll(&incoming, 1, -1);
    absl::MutexLock lock(&mu_);
    links_.remove_if([](const Link& link) { return link.open_directions == 0; });
    AcceptPending();
  }
}

void SocketRelay::AcceptPending() {
  while (true) {
    const int client = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    if (client < 0) return;
    const int server = DialTarget();
    if (server < 0) {
      close(client);
      continue;
    }
    const int on = 1;
    setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    Link& link = links_.emplace_back();
    link.client = client;
    link.server = server;
    link.requests = std::thread([this, &link] { Copy(link, link.client, link.server); });
    link.responses = std::thread([this, &link] { Copy(link, link.server, link.client); });
  }
}

void SocketRelay::Copy(Link& link, int from, int to) {
  char buffer[65536];
  ssize_t size = 0;
  do {
    size = TEMP_FAILURE_RETRY(read(from, buffer, sizeof buffer));
  } while (AwaitPassage(link) && size > 0 && SendAll(to, buffer, size));
  // After a half-close, the other direction may still have bytes to deliver.
  shutdown(to, size == 0 ? SHUT_WR : SHUT_RDWR);
  --link.open_directions;
}

bool SocketRelay::AwaitPassage(const Link& link) {
  const auto is_decided = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return !paused_ || link.dropped; };
  absl::MutexLock lock(&mu_, absl::Condition(&is_decided));
  return !link.dropped;
}

}  // namespace keel::testing
