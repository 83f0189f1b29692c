#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/url.h"
#include "server/cluster/peer/peer_network.h"
#include "server/member/config.h"
#include "server/store/metrics.h"
#include "server/transport/net/tls_source.h"

namespace keel::server {

// How a member's ports speak TLS, and how it calls the other members. Not thread-safe but for Facts().
class MemberTls {
 public:
  explicit MemberTls(const Config* config) : config_(*config) {}

  // Reads the files that the flags name: broken ones are better known before anything is written.
  absl::Status ReadFiles();
  // Makes the certificates that --auto-tls and --peer-auto-tls ask for, in the data directory, which exists by now.
  absl::Status MakeCertificates();

  // Of client and metrics URLs. Null: none of them asks for TLS.
  const std::shared_ptr<TlsSource>& client_port() const { return client_port_; }
  const PeerTls& peers() const { return peers_; }

  // Says how somebody who is no member could be admitted at a peer port with TLS. Empty if nobody could.
  std::string WhyPeerPortIsOpen() const;
  // Returns an error if members with these settings would refuse this member's certificates.
  absl::Status CheckPeerCertificates() const;

  // Handshakes that came to nothing, by port.
  struct Refused {
    uint64_t client = 0;
    uint64_t peer = 0;
  };
  std::vector<Metrics::Tls> Facts(const Refused& refused) const;

 private:
  absl::Status OpenClientPort();
  absl::Status OpenPeerPort();

  const Config& config_;
  std::shared_ptr<TlsSource> client_port_;
  PeerTls peers_;
};

}  // namespace keel::server
