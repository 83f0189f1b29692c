#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>
#include "absl/status/statusor.h"
#include "base/url.h"
#include "server/layers/discovery/dns/message.h"
#include "server/transport/net/tls_source.h"

namespace keel::server::dns {

// The UDP and TCP sockets of some addresses, and the one thread that serves them.
class Port {
 public:
  // Returns the reply to a packet from `sender`, or an empty string for none. It runs on the port's thread.
  using Handler = std::function<std::string(std::string_view packet, Transport transport, const std::string& sender)>;

  // An address with the scheme https serves DNS over TLS (RFC 7858) and no UDP. `tls` may be null if there is none.
  static absl::StatusOr<std::unique_ptr<Port>> Open(const std::vector<Url>& addresses,
                                                    const std::shared_ptr<TlsSource>& tls, Handler handler);
  // Closes all sockets, and waits for the thread.
  virtual ~Port() = default;
};

}  // namespace keel::server::dns
