#include "tools/keelctl/agent/wanted_state.h"

#include <algorithm>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/model/maintenance.h"
#include "tools/keelctl/agent/origin.h"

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

server::HttpRequest OwnRemoval(const std::string& id, bool is_instance) {
  return {.method = "PUT",
          .path = absl::StrCat("/v1/agent/", is_instance ? "service" : "check", "/deregister/", id),
          .headers = {{consul::kFileHeader, "agent"}}};
}

bool WantedState::HasRoomFor(const HostChange& change) const {
  if (!change.parsed.has_add()) return true;
  size_t bytes = 0;
  for (const HostChange& old : wanted_) {
    const bool is_replaced =
        old.is_instance == change.is_instance && old.instance == change.instance && old.checks == change.checks;
    if (is_replaced && change.Bytes() <= old.Bytes()) return true;
    bytes += old.Bytes();
  }
  return wanted_.size() < kHostChangesMax && bytes < kHostChangeBytesMax;
}

// A record without an origin has come through catalog/register, which may override an agent's tags.
bool WantedState::IsOutdated(const std::string& origin, const HostChange& change) const {
  return !origin.empty() && origin != OriginOf(memory_, change);
}

bool WantedState::HasOtherChecks(const HostChange& registration) const {
  return std::ranges::any_of(wanted_, [&registration](const HostChange& each) {
    return each.instance == registration.instance && !std::ranges::includes(registration.checks, each.checks);
  });
}

void WantedState::Note(const HostChange& change) {
  if (change.is_heartbeat()) return;
  for (HostChange& old : wanted_) {
    for (const std::string& check : change.checks) old.checks.erase(check);
  }
  // An earlier registration of the instance stays for the checks that only it defines.
  std::erase_if(wanted_, [&change](const HostChange& old) {
    if (change.is_instance && old.instance == change.instance)
      return change.removes || change.drops_other_checks || old.checks.empty();
    return !old.is_instance && old.checks.empty();
  });
  if (!change.removes) wanted_.insert(std::ranges::upper_bound(wanted_, RepairRank(change), {}, RepairRank), change);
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
  // What a rollback has taken away has not ended by right.
  const bool is_rolled_back = state.rollback_revision() != rollback_revision_;
  if (is_rolled_back) failing_since_.clear();
  ForgetReaped(state, now);
  std::map<std::string, std::string> instances;  // Both maps give the origin of each id.
  std::map<std::string, std::string> checks;
  std::set<std::string> held;
  for (const consulpb::Registration& record : state.records()) {
    instances[record.id()] = record.origin();
    for (const consulpb::Check& check : record.checks()) checks[check.id()] = check.origin();
    if (checks.contains(consul::HoldCheckId(record.id()))) held.insert(record.id());
  }
  std::map<std::string, const HostChange*> latest;
  for (const HostChange& each : wanted_) {
    if (each.is_instance && !incomplete.contains(each.instance)) latest[each.instance] = &each;
  }
  std::vector<server::HttpRequest> repairs;
  std::set<std::string> restored;
  std::set<std::string> lacking;
  for (HostChange& each : wanted_) {
    const bool is_listed = instances.contains(each.instance);
    if (!is_listed && !each.is_instance && incomplete.contains(each.instance)) continue;
    // An operator may end an instance's maintenance mode with `keelctl service drain`.
    const std::string maintenance = consul::MaintenanceCheckId(each.instance);
    if (is_listed && !is_rolled_back && !each.instance.empty() && !held.contains(each.instance) &&
        !checks.contains(maintenance))
      each.checks.erase(maintenance);
    if (!each.is_instance && !is_listed && !restored.contains(each.instance)) each.checks.clear();
    std::string missing;
    for (const std::string& check : each.checks) {
      if (!checks.contains(check) || IsOutdated(checks.at(check), each))
        absl::StrAppend(&missing, absl::BytesToHexString(check), ",");
    }
    const bool is_due =
        each.is_instance && (!is_listed || restored.contains(each.instance) ||
                             (latest[each.instance] == &each && IsOutdated(instances.at(each.instance), each)));
    if (missing.empty() && !is_due) continue;
    if (each.is_instance) restored.insert(each.instance);
    repairs.emplace_back(each.request).headers.emplace_back(consul::kRestoreHeader, "," + missing);
    repairs.back().headers.emplace_back(consul::kHoldHeader, "0");
    repairs.back().headers.emplace_back(consul::kOriginHeader, OriginOf(memory_, each));
    lacking.insert(each.instance);
  }
  for (const std::string& id : held) {
    if (lacking.contains(id) || lacking.contains("") || incomplete.contains(id)) continue;
    repairs.push_back(OwnRemoval(consul::HoldCheckId(id), /*is_instance=*/false));
  }
  if (lacking.empty()) rollback_revision_ = state.rollback_revision();
  return repairs;
}

}  // namespace keel::ctl::agent
