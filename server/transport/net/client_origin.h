#pragma once

#include <string>

namespace keel::server {

class TlsSession;

// The facts that a connection reveals about its client.
struct ClientOrigin {
  std::string address;      // The client's IP address and port, or "@" for a Unix socket.
  std::string common_name;  // The common name of the verified client certificate, or empty.
};

// Returns the origin of a connected socket after its handshake. `tls` is null for plain text.
ClientOrigin OriginOf(int fd, TlsSession* tls);

}  // namespace keel::server
