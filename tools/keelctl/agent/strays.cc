#include "tools/keelctl/agent/strays.h"

#include <algorithm>
#include <set>
#include <utility>
#include "base/url.h"
#include "server/layers/discovery/checks/probe.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/public_records.h"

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

// Some programs register a URL as their address.
std::string EndpointOf(consulpb::Registration instance, const consulpb::Registration& node) {
  if (const absl::StatusOr<Url> url = ParseUrl(instance.address()); url.ok()) return url->Target();
  if (const std::string host = server::HostOfUrl(instance.address()); !host.empty()) instance.set_address(host);
  return instance.port() == 0 ? "" : server::consul::PublicAddress(instance, node);
}

}  // namespace

void StrayFinder::Spare(const std::string& id, absl::Time now) { spared_until_[id] = now + kStraySparedFor; }

std::vector<Stray> StrayFinder::Find(const consulpb::NodeState& state, const WantedState& wanted,
                                     const std::optional<BrokenFiles>& left_out, absl::Time now) {
  std::set<std::string> instances;
  std::set<std::string> checks;
  for (const HostChange& change : wanted.changes()) {
    if (change.is_instance) instances.insert(change.instance);
    checks.insert(change.checks.begin(), change.checks.end());
  }
  auto foreign_before = std::exchange(foreign_since_, {});
  const auto is_stray = [&](const auto& each, const std::set<std::string>& known) {
    if (known.contains(each.id())) return false;
    if (each.origin() != server::consul::kCatalogOrigin) {
      if (each.file().empty()) return wanted.ShouldKnow(each.origin());
      if (!left_out.has_value() || left_out->Defines(each.id())) return false;
      if (!left_out->IsEmpty(each.file())) return true;
    }
    // Consul's agent also takes about a minute to remove what the catalog has added. An empty file may yet be written.
    const absl::Time since = foreign_before.try_emplace(each.id(), now).first->second;
    foreign_since_[each.id()] = since;
    return now - since >= kStraySparedFor;
  };
  auto spared_before = std::exchange(spared_until_, {});
  std::vector<Stray> strays;
  const bool has_former_instances = std::any_of(state.records().begin(), state.records().end(), [&](const auto& each) {
    return !each.id().empty() && each.origin() != server::consul::kCatalogOrigin && is_stray(each, instances);
  });
  std::set<std::string> taken;  // The life at these endpoints is that of a known instance.
  for (const consulpb::Registration& record : state.records()) {
    if (instances.contains(record.id()) && record.port() != 0) taken.insert(EndpointOf(record, state.records(0)));
  }
  kept_checks_.clear();
  for (const consulpb::Registration& record : state.records()) {
    const std::string& id = record.id();
    // An instance that nobody has registered again must not become healthy by losing its checks, or its node's.
    if (id.empty() || instances.contains(id)) {
      for (const consulpb::Check& check : record.checks()) {
        if (!is_stray(check, checks)) continue;
        if (id.empty() && has_former_instances && check.origin() != server::consul::kCatalogOrigin) {
          kept_checks_.push_back(check.id());
        } else {
          strays.push_back({.id = check.id()});
        }
      }
    } else if (is_stray(record, instances) && taken.contains(EndpointOf(record, state.records(0)))) {
      strays.push_back({.id = id, .is_instance = true});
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
