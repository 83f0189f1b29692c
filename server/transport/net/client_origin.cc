#include "server/transport/net/client_origin.h"

#include "server/transport/net/certificate_names.h"
#include "server/transport/net/peer_address.h"
#include "server/transport/net/tls_session.h"

namespace keel::server {

ClientOrigin OriginOf(int fd, TlsSession* tls) {
  const X509* const certificate = tls == nullptr ? nullptr : tls->peer_certificate();
  return {.address = RemoteAddress(fd), .common_name = certificate == nullptr ? "" : CommonNameOf(certificate)};
}

}  // namespace keel::server
