#include "server/frontend/ops/metrics/namespace_metrics.h"

#include <cstdint>
#include <utility>

#include "server/frontend/ops/metrics/registry.h"

namespace keel::server {

std::vector<prometheus::MetricFamily> NamespaceMetrics(const std::vector<api::NamespaceStatus>& namespaces) {
  if (namespaces.empty()) return {};
  // Each scrape gets a new registry, so that the series of a removed namespace disappear.
  MetricRegistry registry;
  auto& bytes = registry.Gauges("keel_namespace_bytes", "Bytes of the keys and values in a namespace.");
  auto& keys = registry.Gauges("keel_namespace_keys", "Keys in a namespace.");
  auto& limits = registry.Gauges("keel_namespace_limit", "A limit of a namespace; rates are per second and member.");
  auto& compacted =
      registry.Gauges("keel_namespace_compact_revision", "The oldest revision at which a namespace can be read.");
  auto& requests = registry.Counters("keel_namespace_requests_total", "Requests of a namespace admitted here.");
  auto& watches = registry.Counters("keel_namespace_watches_total", "New watches of a namespace admitted here.");
  auto& refused = registry.Counters("keel_namespace_refused_total", "Requests and watches refused here for a limit.");
  auto& refusing =
      registry.Gauges("keel_namespace_refusing", "1 while a namespace is too full for writes; absent otherwise.");
  for (const api::NamespaceStatus& status : namespaces) {
    const api::Namespace& definition = status.definition();
    const api::NamespaceTraffic& traffic = status.traffic();
    const prometheus::Labels labels = {{"prefix", definition.prefix()}};
    bytes.Add(labels).Set(static_cast<double>(status.bytes()));
    keys.Add(labels).Set(static_cast<double>(status.keys()));
    compacted.Add(labels).Set(static_cast<double>(status.compact_revision()));
    requests.Add(labels).Increment(static_cast<double>(traffic.requests()));
    watches.Add(labels).Increment(static_cast<double>(traffic.watches()));
    const auto add_limit = [&](const char* name, int64_t limit, int64_t refusals) {
      const prometheus::Labels of_limit = {{"prefix", definition.prefix()}, {"limit", name}};
      if (limit != 0) limits.Add(of_limit).Set(static_cast<double>(limit));
      refused.Add(of_limit).Increment(static_cast<double>(refusals));
    };
    add_limit("bytes", definition.max_bytes(), traffic.refused_for_bytes());
    add_limit("keys", definition.max_keys(), traffic.refused_for_keys());
    add_limit("history", 0, traffic.refused_for_history());
    add_limit("requests", definition.requests_per_second(), traffic.refused_requests());
    add_limit("watches", definition.watches_per_second(), traffic.refused_watches());
    if (!traffic.refusing().empty())
      refusing.Add({{"prefix", definition.prefix()}, {"limit", traffic.refusing()}}).Set(1);
  }
  return registry.Collect();
}

}  // namespace keel::server
