#include "server/frontend/ops/metrics/peer_metrics.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

namespace keel::server {
namespace {

// Returns the values of etcd_network_known_peers, keyed by the label Remote.
std::map<std::string, double> KnownPeers(const MetricRegistry& registry) {
  std::map<std::string, double> known;
  for (const prometheus::MetricFamily& family : registry.Collect()) {
    if (family.name != "etcd_network_known_peers") continue;
    for (const prometheus::ClientMetric& metric : family.metric) {
      for (const auto& label : metric.label) {
        if (label.name == "Remote") known[label.value] = metric.gauge.value;
      }
    }
  }
  return known;
}

TEST(PeerMetricsTest, AMemberKnowsItselfAndThoseThatHaveNotLeft) {
  MetricRegistry registry;
  PeerMetrics metrics(&registry);
  metrics.Read(0xa1, {});
  EXPECT_EQ(KnownPeers(registry), (std::map<std::string, double>{{"a1", 1}}));
  PeerCounters other;
  other.peer = raft::MemberId(0xb2);
  metrics.Read(0xa1, {other});
  EXPECT_EQ(KnownPeers(registry), (std::map<std::string, double>{{"a1", 1}, {"b2", 1}}));
  metrics.Read(0xa1, {});
  EXPECT_EQ(KnownPeers(registry), (std::map<std::string, double>{{"a1", 1}, {"b2", 0}}));
}

}  // namespace
}  // namespace keel::server
