#pragma once

#include <functional>
#include <memory>
#include "server/member/config.h"
#include "server/store/metrics.h"
#include "server/store/store.h"
#include "server/transport/net/fair_share.h"
#include "server/transport/net/tls_source.h"

namespace keel::server {

// The ports for Consul's and Eureka's clients, and the leader's jobs for their sessions and checks. The jobs run also
// on a member without these ports, because it may come to lead.
class DiscoveryPorts {
 public:
  struct Parts {
    Store* store;
    Metrics* metrics;
    FairShare* connections;
    std::shared_ptr<TlsSource> tls;
  };

  // REQUIRES: `config` has been validated.
  DiscoveryPorts(const Config& config, const Parts& parts);
  ~DiscoveryPorts();

  absl::Status Bind();
  void Start();
  void Stop();

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace keel::server
