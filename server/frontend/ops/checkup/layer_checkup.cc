#include "server/frontend/ops/checkup/layer_checkup.h"

namespace keel {

std::vector<Finding> ExamineLayers(const ClusterFacts& facts) {
  std::vector<Finding> findings;
  for (const MemberFacts& member : facts.members) {
    if (!member.metrics.ok()) continue;
    for (MetricsPage::Sample sample : member.metrics->samples("keel_layer_trouble")) {
      if (sample.value == 0) continue;
      findings.push_back({Severity::kProblem, "protocols", "at " + Named(member) + ", " + sample.labels["text"],
                          sample.labels["advice"]});
    }
  }
  return findings;
}

}  // namespace keel
