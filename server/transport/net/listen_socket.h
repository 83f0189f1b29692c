#pragma once

// A bound, listening stream socket for a URL.

#include <vector>

#include "absl/status/statusor.h"
#include "base/url.h"

namespace keel::server {

struct ListenSocket {
  int fd = -1;  // Owned by whoever holds this; non-blocking.
  Url url;      // As asked for, with the real port.
  bool allows_plain_text = false;  // The URL asks for TLS, and another one for the same port does not.
};

// kUnavailable "listen tcp 127.0.0.1:2379: bind: address already in use" and the like. A unix socket file that nobody
// listens on any more is replaced.
absl::StatusOr<ListenSocket> OpenListenSocket(const Url& url);
// Returns the URLs without the plain ones that share their port with a TLS one.
std::vector<Url> OnePerPort(std::vector<Url> urls);
// Says whether OpenListenSocket() would succeed, without taking the address from anybody. kAlreadyExists: it is in use.
absl::Status CheckListenAddress(const Url& url);
// All of them, or none. Two URLs that differ only in TLS get one socket.
absl::StatusOr<std::vector<ListenSocket>> OpenListenSockets(const std::vector<Url>& urls);
void CloseListenSockets(const std::vector<ListenSocket>& sockets);

}  // namespace keel::server
