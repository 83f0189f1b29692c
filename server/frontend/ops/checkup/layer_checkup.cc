#include "server/frontend/ops/checkup/layer_checkup.h"

#include <map>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace keel {
namespace {

std::vector<Finding> CompareLayerSettings(const ClusterFacts& facts) {
  std::map<std::string, std::map<std::string, std::string>> seen;  // It has one member for each setting and value.
  for (const MemberFacts& member : facts.members) {
    if (!member.metrics.ok()) continue;
    for (const MetricsPage::Sample& sample : member.metrics->samples("keel_layer_settings")) {
      for (const auto& [setting, value] : sample.labels) seen[setting].emplace(value, Named(member));
    }
  }
  std::vector<Finding> findings;
  for (const auto& [setting, members] : seen) {
    if (members.size() == 1) continue;
    findings.push_back({Severity::kWarning, "protocols",
                        absl::StrCat(setting, " is ", absl::StrJoin(members, ", but ", absl::PairFormatter(" at "))),
                        "give all members the same flags, since a client may connect to any of them"});
  }
  return findings;
}

}  // namespace

std::vector<Finding> ExamineLayers(const ClusterFacts& facts) {
  std::vector<Finding> findings = CompareLayerSettings(facts);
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
