#include "tools/keelctl/agent/wanted_state.h"

#include <algorithm>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/model/maintenance.h"

namespace keel::ctl::agent {
namespace {

namespace consul = server::consul;

// The leader removes an instance after a critical minute at the earliest, and the agent sees its beginning late.
constexpr absl::Duration kReapedAfter = absl::Seconds(30);

int RepairRank(const HostChange& change) {
  if (change.instance.empty()) return 0;
  return change.is_instance ? 1 : 2;
}

}  // namespace

bool WantedState::HasOtherChecks(const HostChange& registration) const {
  return std::ranges::any_of(wanted_, [&registration](const HostChange& each) {
    return each.instance == registration.instance && !std::ranges::includes(registration.checks, each.checks);
  });
}

bool WantedState::Note(const HostChange& change) {
  if (change.is_heartbeat()) return true;
  for (HostChange& old : wanted_) {
    for (const std::string& check : change.checks) old.checks.erase(check);
  }
  // An earlier registration of the instance stays for the checks that only it defines.
  std::erase_if(wanted_, [&change](const HostChange& old) {
    if (change.is_instance && old.instance == change.instance)
      return change.removes || change.drops_other_checks || old.checks.empty();
    return !old.is_instance && old.checks.empty();
  });
  if (change.removes) return true;
  size_t bytes = change.Bytes();
  for (const HostChange& old : wanted_) bytes += old.Bytes();
  if (wanted_.size() >= kHostChangesMax || bytes > kHostChangeBytesMax) {
    // An instance must not come back without one of its checks.
    std::erase_if(wanted_, [&change](const HostChange& old) { return old.instance == change.instance; });
    return false;
  }
  wanted_.insert(std::ranges::upper_bound(wanted_, RepairRank(change), {}, RepairRank), change);
  return true;
}

void WantedState::ForgetFilesExcept(const std::set<std::string>& kept) {
  std::erase_if(wanted_, [&kept](const HostChange& each) { return !each.file.empty() && !kept.contains(each.file); });
}

void WantedState::ForgetReaped(const consulpb::NodeState& state, absl::Time now) {
  std::map<std::string, absl::Time> gone = std::exchange(failing_since_, {});
  for (const consulpb::Registration& record : state.records()) {
    const auto known = gone.extract(record.id());
    for (const consulpb::Check& check : record.checks()) {
      if (check.remove_after_ms() > 0 && check.health() == consulpb::CRITICAL)
        failing_since_[record.id()] = known.empty() ? now : known.mapped();
    }
  }
  std::erase_if(wanted_, [&](const HostChange& each) {
    return gone.contains(each.instance) && now - gone.at(each.instance) >= kReapedAfter;
  });
}

std::vector<server::HttpRequest> WantedState::Repairs(const consulpb::NodeState& state,
                                                      const std::set<std::string>& incomplete, absl::Time now) {
  ForgetReaped(state, now);
  std::set<std::string> instances;
  std::set<std::string> checks;
  std::set<std::string> held;
  for (const consulpb::Registration& record : state.records()) {
    instances.insert(record.id());
    for (const consulpb::Check& check : record.checks()) checks.insert(check.id());
    if (checks.contains(consul::HoldCheckId(record.id()))) held.insert(record.id());
  }
  std::vector<server::HttpRequest> repairs;
  std::set<std::string> restored;
  std::set<std::string> lacking;
  for (HostChange& each : wanted_) {
    const bool is_listed = instances.contains(each.instance);
    if (!is_listed && !each.is_instance && incomplete.contains(each.instance)) continue;
    // An operator may end an instance's maintenance mode with `keelctl service drain`.
    const std::string maintenance = consul::MaintenanceCheckId(each.instance);
    if (is_listed && !each.instance.empty() && !held.contains(each.instance) && !checks.contains(maintenance))
      each.checks.erase(maintenance);
    if (!each.is_instance && !is_listed && !restored.contains(each.instance)) each.checks.clear();
    std::string missing;
    for (const std::string& check : each.checks) {
      if (!checks.contains(check)) absl::StrAppend(&missing, absl::BytesToHexString(check), ",");
    }
    const bool is_due = each.is_instance && (!is_listed || restored.contains(each.instance));
    if (missing.empty() && !is_due) continue;
    if (each.is_instance) restored.insert(each.instance);
    repairs.emplace_back(each.request).headers.emplace_back(consul::kRestoreHeader, "," + missing);
    repairs.back().headers.emplace_back(consul::kHoldHeader, "0");
    lacking.insert(each.instance);
  }
  for (const std::string& id : held) {
    if (lacking.contains(id) || lacking.contains("") || incomplete.contains(id)) continue;
    // With this header, the agent's own token suffices.
    repairs.push_back({.method = "PUT",
                       .path = "/v1/agent/check/deregister/" + consul::HoldCheckId(id),
                       .headers = {{consul::kFileHeader, "hold"}}});
  }
  return repairs;
}

}  // namespace keel::ctl::agent
