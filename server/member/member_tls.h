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

// The TLS settings of a member's ports and of its calls to peers. Only Report() is thread-safe.
class MemberTls {
 public:
  explicit MemberTls(const Config* config) : config_(*config) {}

  // Reads the files that the flags name, so that a broken one is reported before anything is written.
  absl::Status ReadFiles();
  // Makes the certificates that --auto-tls and --peer-auto-tls ask for, in the data directory, which exists by now.
  absl::Status MakeCertificates();

  // The TLS of the client and metrics URLs. Null if none of them uses TLS.
  const std::shared_ptr<TlsSource>& client_port() const { return client_port_; }
  const PeerTls& peers() const { return peers_; }

  // Describes how a non-member could be admitted at the TLS peer port. Returns an empty string if that is impossible.
  std::string WhyPeerPortIsOpen() const;
  // Returns an error if members with these settings would refuse this member's certificates.
  absl::Status CheckPeerCertificates() const;

  // The number of failed handshakes at each port.
  struct Refused {
    uint64_t client = 0;
    uint64_t peer = 0;
  };
  void Report(const Refused& refused, Metrics::Scrape& scrape) const;

 private:
  absl::Status OpenClientPort();
  absl::Status OpenPeerPort();

  const Config& config_;
  std::shared_ptr<TlsSource> client_port_;
  PeerTls peers_;
};

}  // namespace keel::server
