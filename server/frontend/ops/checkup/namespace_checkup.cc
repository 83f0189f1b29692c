#include "server/frontend/ops/checkup/namespace_checkup.h"

#include <map>
#include <string>
#include "absl/strings/str_cat.h"

namespace keel {

std::vector<Finding> ExamineNamespaces(const ClusterFacts& facts) {
  std::map<std::string, std::string> limits;  // Maps a namespace's prefix to the name of the limit it has hit.
  for (const MemberFacts& member : facts.members) {
    if (!member.metrics.ok()) continue;
    for (MetricsPage::Sample sample : member.metrics->samples("keel_namespace_refusing")) {
      limits[sample.labels["prefix"]] = sample.labels["limit"];
    }
  }
  std::vector<Finding> findings;
  for (const auto& [prefix, limit] : limits) {
    const bool is_history = limit == "history";
    findings.push_back({Severity::kWarning, "namespaces",
                        absl::StrCat(prefix, " refuses writes: ",
                                     is_history ? "its history takes more than the store has free"
                                                : "it has reached its limit of " + limit),
                        is_history ? absl::StrCat("keep less with `keelctl namespace set ", prefix,
                                                  " --history=DURATION`, or give the store more space")
                                   : absl::StrCat("delete keys, or raise the limit with `keelctl namespace set ",
                                                  prefix, " --max-", limit, "=N`")});
  }
  return findings;
}

}  // namespace keel
