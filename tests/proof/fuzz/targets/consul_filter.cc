// Input: a filter for health/service.

#include "base/check.h"
#include "server/layers/discovery/consul/filter.h"
#include "server/layers/discovery/consul/shapes.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace consul_filter_target {

namespace consul = server::consul;

bool Run(std::string_view input) {
  static const auto& sample = *new nlohmann::json(consul::HealthEntryJson(consul::SampleListing(), "dc1"));
  static const auto& empty = *new nlohmann::json(consul::HealthEntryJson({}, ""));
  const auto filter = consul::CompileFilter(std::string(input), sample);
  const auto opposite = consul::CompileFilter("not (" + std::string(input) + ")", sample);
  if (!filter.ok() || !opposite.ok()) return false;
  for (const nlohmann::json* entry : {&sample, &empty}) KEEL_CHECK((*filter)(*entry) != (*opposite)(*entry));
  return true;
}

std::vector<std::string> Seeds() {
  return {R"(Service.Meta["a-b"] == "x\ty" and (Service.Port != 80 or not Checks.Status == passing))",
          "a not in Service.Tags or Node.Meta is not empty or Service.EnableTagOverride == true",
          R"(Node.Datacenter matches `^dc\d+$` and Service.TaggedAddresses["lan"].Address not contains "10.")"};
}

}  // namespace consul_filter_target

Target ConsulFilterTarget() { return {"consul_filter", &consul_filter_target::Seeds, &consul_filter_target::Run}; }

}  // namespace keel::fuzz
