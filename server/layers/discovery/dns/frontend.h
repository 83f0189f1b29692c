#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>
#include "base/random.h"
#include "server/layers/discovery/dns/port.h"
#include "server/layers/discovery/services/catalog_reader.h"
#include "server/store/metrics.h"

namespace keel::server::dns {

// Serves the service catalog by DNS (docs/dns.md).
class Frontend {
 public:
  struct Options {
    std::vector<Url> addresses;
    std::shared_ptr<TlsSource> tls;
    Zones zones;
    std::string user;
    // Until this is true after a start, the state may be older than what the member has answered before.
    std::function<bool()> has_caught_up;
    consul::ListServers servers;
  };

  Frontend(Options options, Store* store, Metrics* metrics);

  absl::Status Start();
  void Stop() { port_ = nullptr; }

 private:
  std::string Answer(std::string_view packet, Transport transport, const std::string& sender);
  // Returns what `read` finds in the catalog, and logs a failure.
  template <typename Read>
  auto Find(const std::string& sender, const Labels& name, Read read) -> decltype(read(Caller()));

  const Options options_;
  const Clock& clock_;
  std::atomic<uint64_t> queries_ = 0;
  std::atomic<uint64_t> refusals_ = 0;
  std::atomic<uint64_t> failures_ = 0;

  // Only the port's thread uses these.
  CatalogReader catalog_;
  Random random_{Random::EntropySeed()};
  absl::Time next_warning_ = absl::InfinitePast();

  std::unique_ptr<Port> port_;
};

}  // namespace keel::server::dns
