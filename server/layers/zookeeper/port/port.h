#pragma once

#include <functional>
#include <memory>
#include <vector>
#include "base/url.h"
#include "server/layers/zookeeper/port/options.h"
#include "server/layers/zookeeper/port/service.h"
#include "server/store/metrics.h"
#include "server/store/store.h"
#include "server/transport/net/fair_share.h"
#include "server/transport/net/tls_source.h"

namespace keel::server::zookeeper {

// The sockets for ZooKeeper's clients, and the one thread that serves them.
class Port {
 public:
  struct Parts {
    Store* store;
    FairShare* connections;
    std::shared_ptr<TlsSource> tls;  // It may be null if no address has the scheme https.
    std::function<MemberReport(MemberReport::Detail)> report;
  };

  static absl::StatusOr<std::unique_ptr<Port>> Bind(const std::vector<Url>& addresses, const Options& options,
                                                    const Parts& parts);
  virtual ~Port() = default;

  virtual const Service::Counts& counts() const = 0;
  virtual void Start() = 0;
  // Closes all sockets, and waits for the thread. Sessions go on at other members. Idempotent.
  virtual void Stop() = 0;
};

}  // namespace keel::server::zookeeper
