#include "tools/keelctl/agent/strays.h"

#include <algorithm>
#include <set>
#include <utility>
#include "server/layers/discovery/model/layout.h"
#include "tools/keelctl/agent/instance_port.h"

namespace keel::ctl::agent {
namespace {

constexpr absl::Duration kStraySparedFor = absl::Minutes(1);

// Returns whether a heartbeat or a probe says that the instance lives. At first any such check counts, because it may
// have failed only with its node.
bool ChecksShowLife(const consulpb::Registration& instance, bool is_first_look) {
  return std::any_of(instance.checks().begin(), instance.checks().end(), [=](const consulpb::Check& check) {
    if (check.kind() < consulpb::Check::TTL) return false;
    // The agent no longer has a stray's script, and cannot run it.
    return is_first_look || (check.health() != consulpb::CRITICAL && check.kind() != consulpb::Check::SCRIPT);
  });
}

}  // namespace

void StrayFinder::Spare(const std::string& id, absl::Time now) { spared_until_[id] = now + kStraySparedFor; }

std::vector<Stray> StrayFinder::Find(const consulpb::NodeState& state, const WantedState& wanted, bool knows_files,
                                     absl::Time now) {
  std::set<std::string> instances;
  std::set<std::string> checks;
  for (const HostChange& change : wanted.changes()) {
    if (change.is_instance) instances.insert(change.instance);
    checks.insert(change.checks.begin(), change.checks.end());
  }
  auto foreign_before = std::exchange(foreign_since_, {});
  const auto is_stray = [&](const auto& each, const std::set<std::string>& known) {
    if (known.contains(each.id())) return false;
    if (each.origin() != server::consul::kCatalogOrigin)
      return each.file().empty() ? wanted.ShouldKnow(each.origin()) : knows_files;
    // Consul's agent also takes about a minute to remove such a record.
    const absl::Time since = foreign_before.try_emplace(each.id(), now).first->second;
    foreign_since_[each.id()] = since;
    return now - since >= kStraySparedFor;
  };
  auto spared_before = std::exchange(spared_until_, {});
  std::vector<Stray> strays;
  for (const consulpb::Registration& record : state.records()) {
    const std::string& id = record.id();
    // An instance that nobody has registered again must not become healthy by losing its checks.
    if (id.empty() || instances.contains(id)) {
      for (const consulpb::Check& check : record.checks()) {
        if (is_stray(check, checks)) strays.push_back({.id = check.id()});
      }
    } else if (is_stray(record, instances)) {
      spared_until_.insert(spared_before.extract(id));
      if (ChecksShowLife(record, /*is_first_look=*/!spared_until_.contains(id))) Spare(id, now);
      if (!spared_until_.contains(id) || now >= spared_until_.at(id))
        strays.push_back({.id = id, .is_instance = true, .endpoint = EndpointOf(record, state.records(0))});
    }
  }
  return strays;
}

}  // namespace keel::ctl::agent
