#pragma once

#include <string>

namespace keel::server {

class TlsSession;

// What a connection tells of its client.
struct ClientOrigin {
  std::string address;      // As RemoteAddress() has it.
  std::string common_name;  // Of the verified client certificate; empty: none.
};

// Of a connected socket, after the handshake. `tls` is null for plain text.
ClientOrigin OriginOf(int fd, TlsSession* tls);

}  // namespace keel::server
