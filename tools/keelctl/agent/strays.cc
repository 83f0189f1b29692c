#include "tools/keelctl/agent/strays.h"

#include <algorithm>
#include <set>
#include <utility>
#include "server/layers/discovery/model/public_records.h"
#include "tools/keelctl/agent/origin.h"

namespace keel::ctl::agent {
namespace {

constexpr absl::Duration kStraySparedFor = absl::Minutes(1);

// Returns whether a heartbeat or a probe says that the instance lives. At first any such check counts, because it may
// have failed only with its node.
bool ChecksShowLife(const consulpb::Registration& instance, bool is_first_look) {
  return std::any_of(instance.checks().begin(), instance.checks().end(), [=](const consulpb::Check& check) {
    return check.kind() >= consulpb::Check::TTL && (is_first_look || check.health() != consulpb::CRITICAL);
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
  const auto is_lost = [&](const auto& each) { return IsFromLostFolder(each.origin(), wanted.memory()); };
  const auto is_stray = [&](const auto& each, const std::set<std::string>& known) {
    return !known.contains(each.id()) && (knows_files || each.file().empty()) &&
           (is_lost(each) || each.origin().starts_with(wanted.memory()));
  };
  auto spared_before = std::exchange(spared_until_, {});
  std::vector<Stray> strays;
  for (const consulpb::Registration& record : state.records()) {
    const std::string& id = record.id();
    for (const consulpb::Check& check : record.checks()) {
      // An instance that nobody has registered again must not become healthy by losing its checks.
      const bool follows_instance =
          is_lost(check) ? !id.empty() && !instances.contains(id) : is_stray(record, instances) && !is_lost(record);
      if (is_stray(check, checks) && !follows_instance) strays.push_back({.id = check.id(), .is_lost = is_lost(check)});
    }
    if (id.empty() || !is_stray(record, instances)) continue;
    Stray stray{.id = id, .is_instance = true, .is_lost = is_lost(record)};
    if (stray.is_lost) {
      spared_until_.insert(spared_before.extract(id));
      if (ChecksShowLife(record, /*is_first_look=*/!spared_until_.contains(id))) Spare(id, now);
      if (spared_until_.contains(id) && now < spared_until_.at(id)) continue;
      if (record.port() != 0) stray.endpoint = server::consul::PublicAddress(record, state.records(0));
    }
    strays.push_back(std::move(stray));
  }
  return strays;
}

}  // namespace keel::ctl::agent
