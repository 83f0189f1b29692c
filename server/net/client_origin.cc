#include "server/net/client_origin.h"

#include "server/net/certificate_names.h"
#include "server/net/peer_address.h"
#include "server/net/tls_session.h"

namespace keel::server {

ClientOrigin OriginOf(int fd, TlsSession* tls) {
  const X509* const certificate = tls == nullptr ? nullptr : tls->peer_certificate();
  return {.address = RemoteAddress(fd), .common_name = certificate == nullptr ? "" : CommonNameOf(certificate)};
}

}  // namespace keel::server
