#include "server/transport/net/listen_socket.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace keel::server {
namespace {

constexpr int kBacklog = 4096;

// "Address already in use" in the spelling that logs of such stores have.
std::string ErrnoText(int error) {
  std::string text = std::strerror(error);
  if (!text.empty()) text[0] = absl::ascii_tolower(text[0]);
  return text;
}

absl::Status Failed(const Url& url, const char* step, int error) {
  return absl::UnavailableError(absl::StrCat("listen ", url.is_unix() ? "unix " : "tcp ",
                                             url.is_unix() ? url.path : url.Target(), ": ", step, ": ",
                                             ErrnoText(error)));
}

// localhost is 127.0.0.1 whatever the resolver prefers: that is where clients told "localhost:2379" look first.
absl::StatusOr<std::pair<sockaddr_storage, socklen_t>> TcpAddress(const Url& url) {
  sockaddr_storage storage{};
  const std::string host = url.host == "localhost" ? "127.0.0.1" : url.host;
  auto* v4 = reinterpret_cast<sockaddr_in*>(&storage);
  if (inet_pton(AF_INET, host.c_str(), &v4->sin_addr) == 1) {
    v4->sin_family = AF_INET;
    v4->sin_port = htons(url.port);
    return std::pair(storage, static_cast<socklen_t>(sizeof(sockaddr_in)));
  }
  auto* v6 = reinterpret_cast<sockaddr_in6*>(&storage);
  if (inet_pton(AF_INET6, host.c_str(), &v6->sin6_addr) == 1) {
    v6->sin6_family = AF_INET6;
    v6->sin6_port = htons(url.port);
    return std::pair(storage, static_cast<socklen_t>(sizeof(sockaddr_in6)));
  }
  return absl::InvalidArgumentError(absl::StrCat("expected IP in URL for binding (", url.ToString(), ")"));
}

uint16_t BoundPort(int fd) {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&storage), &size) != 0) return 0;
  return ntohs(storage.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6*>(&storage)->sin6_port
                                             : reinterpret_cast<sockaddr_in*>(&storage)->sin_port);
}

bool HasIpv6() {
  const int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  sockaddr_in6 loopback{.sin6_family = AF_INET6, .sin6_addr = in6addr_loopback};
  const bool works = bind(fd, reinterpret_cast<const sockaddr*>(&loopback), sizeof loopback) == 0;
  close(fd);
  return works;
}

absl::StatusOr<ListenSocket> OpenTcp(const Url& url, bool listens = true) {
  // All addresses are those of IPv6, too: so etcd listens, and its clients may come that way.
  Url at = url;
  if (url.host == "0.0.0.0" && HasIpv6()) at.host = "::";
  const auto address = TcpAddress(at);
  if (!address.ok()) return address.status();
  const auto& [storage, size] = *address;
  const int fd = socket(storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return Failed(url, "socket", errno);
  const int on = 1;
  const int off = 0;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);  // A restart must not wait for old connections to fade.
  if (at.host == "::") setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  if (bind(fd, reinterpret_cast<const sockaddr*>(&storage), size) != 0 || (listens && listen(fd, kBacklog) != 0)) {
    const int error = errno;
    close(fd);
    return Failed(url, "bind", error);
  }
  ListenSocket listening{.fd = fd, .url = url};
  listening.url.port = BoundPort(fd);
  return listening;
}

absl::StatusOr<ListenSocket> OpenUnix(const Url& url) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (url.path.size() >= sizeof address.sun_path) return Failed(url, "bind", ENAMETOOLONG);
  std::memcpy(address.sun_path, url.path.c_str(), url.path.size() + 1);
  const auto* const sockaddr_of = reinterpret_cast<const sockaddr*>(&address);

  const int probe = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return Failed(url, "socket", errno);
  const bool alive = connect(probe, sockaddr_of, sizeof address) == 0;
  const bool left_behind = !alive && errno == ECONNREFUSED;
  close(probe);
  if (alive) return Failed(url, "bind", EADDRINUSE);
  if (left_behind) unlink(url.path.c_str());

  const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return Failed(url, "socket", errno);
  if (bind(fd, sockaddr_of, sizeof address) != 0 || listen(fd, kBacklog) != 0) {
    const int error = errno;
    close(fd);
    return Failed(url, "bind", error);
  }
  return ListenSocket{.fd = fd, .url = url};
}

bool IsPlainTwin(const Url& plain, const Url& tls) {
  return !plain.is_tls() && tls.is_tls() && plain.Target() == tls.Target() && (plain.is_unix() || plain.port != 0);
}

}  // namespace

std::vector<Url> OnePerPort(std::vector<Url> urls) {
  std::erase_if(urls, [all = urls](const Url& url) {
    return std::ranges::any_of(all, [&](const Url& other) { return IsPlainTwin(url, other); });
  });
  return urls;
}

absl::Status CheckListenAddress(const Url& url) {
  if (url.is_unix())
    return url.path.size() < sizeof sockaddr_un::sun_path ? absl::OkStatus() : Failed(url, "bind", ENAMETOOLONG);
  const absl::StatusOr<ListenSocket> bound = OpenTcp(url, /*listens=*/false);
  if (bound.ok()) close(bound->fd);
  return bound.status() == Failed(url, "bind", EADDRINUSE) ? absl::AlreadyExistsError(bound.status().message())
                                                           : bound.status();
}

absl::StatusOr<ListenSocket> OpenListenSocket(const Url& url) { return url.is_unix() ? OpenUnix(url) : OpenTcp(url); }

absl::StatusOr<std::vector<ListenSocket>> OpenListenSockets(const std::vector<Url>& urls) {
  std::vector<ListenSocket> sockets;
  for (const Url& url : OnePerPort(urls)) {
    absl::StatusOr<ListenSocket> socket = OpenListenSocket(url);
    if (!socket.ok()) {
      CloseListenSockets(sockets);
      return socket.status();
    }
    socket->allows_plain_text = std::ranges::any_of(urls, [&](const Url& other) { return IsPlainTwin(other, url); });
    sockets.push_back(*std::move(socket));
  }
  return sockets;
}

void CloseListenSockets(const std::vector<ListenSocket>& sockets) {
  for (const ListenSocket& socket : sockets) {
    close(socket.fd);
    if (socket.url.is_unix()) unlink(socket.url.path.c_str());
  }
}

}  // namespace keel::server
