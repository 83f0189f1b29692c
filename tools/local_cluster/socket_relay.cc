#include "tools/local_cluster/socket_relay.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace keel::tools {
namespace {

template <typename Address>
int ConnectedSocket(int family, const Address& address) {
  const int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0 || connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return fd;
  close(fd);
  return -1;
}

sockaddr_in LoopbackPort(uint16_t port) {
  return {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

}  // namespace

bool SocketRelay::Chunk::Send() const {
  for (std::string_view rest = bytes; !rest.empty();) {
    const ssize_t sent = TEMP_FAILURE_RETRY(send(to, rest.data(), rest.size(), MSG_NOSIGNAL));
    if (sent < 0) return false;
    rest.remove_prefix(sent);
  }
  return true;
}

absl::StatusOr<std::unique_ptr<SocketRelay>> SocketRelay::Start(const std::string& target, Forwarder forward,
                                                                uint16_t port) {
  std::unique_ptr<SocketRelay> relay(new SocketRelay);
  relay->target_ = target;
  relay->forward_ = std::move(forward);
  const int fd = relay->listener_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  sockaddr_in address = LoopbackPort(port);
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

size_t SocketRelay::CountConnections() {
  absl::MutexLock lock(&mu_);
  AcceptPending();
  return accepted_;
}

void SocketRelay::Drop(const std::function<bool(size_t)>& selects) {
  std::list<Link> dropped;  // It is destroyed after the mutex is released, which the links' threads need.
  absl::MutexLock lock(&mu_);
  AcceptPending();
  for (auto next = links_.begin(); next != links_.end();) {
    const auto link = next++;
    link->dropped = selects == nullptr || selects(link->number);
    if (link->dropped) dropped.splice(dropped.end(), links_, link);
  }
}

int SocketRelay::DialTarget() const {
  absl::string_view rest = target_;
  if (int port = 0; absl::ConsumePrefix(&rest, "127.0.0.1:") && absl::SimpleAtoi(rest, &port))
    return ConnectedSocket(AF_INET, LoopbackPort(port));
  sockaddr_un address = {.sun_family = AF_UNIX};
  target_.copy(address.sun_path, sizeof address.sun_path - 1);
  return ConnectedSocket(AF_UNIX, address);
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
    for (const int fd : {client, server}) setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    Link& link = links_.emplace_back();
    link.number = accepted_++;
    link.client = client;
    link.server = server;
    link.requests = std::thread([this, &link] { Copy(link, link.client, link.server); });
    link.responses = std::thread([this, &link] { Copy(link, link.server, link.client); });
  }
}

void SocketRelay::Copy(Link& link, int from, int to) {
  char buffer[65536];
  ssize_t size = 0;
  for (Chunk chunk = {.connection = link.number, .is_request = from == link.client, .from = from, .to = to};;
       chunk.is_first = false) {
    size = TEMP_FAILURE_RETRY(read(from, buffer, sizeof buffer));
    chunk.bytes = std::string_view(buffer, size > 0 ? size : 0);
    if (!AwaitPassage(link) || !forward_(chunk) || size <= 0) break;
  }
  // After a half-close, the other direction may still have bytes to deliver.
  shutdown(to, size == 0 ? SHUT_WR : SHUT_RDWR);
  --link.open_directions;
}

bool SocketRelay::AwaitPassage(const Link& link) {
  const auto is_decided = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return !paused_ || link.dropped; };
  absl::MutexLock lock(&mu_, absl::Condition(&is_decided));
  return !link.dropped;
}

}  // namespace keel::tools
