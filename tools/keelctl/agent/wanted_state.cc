#include "tools/keelctl/agent/wanted_state.h"

#include <algorithm>
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/consul/field_names.h"
#include "server/layers/discovery/model/maintenance.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/transport/http/http_text.h"

namespace keel::ctl::agent {
namespace {

namespace consul = server::consul;

// The leader removes an instance after a critical minute at the earliest, and the agent sees its beginning late.
constexpr absl::Duration kReapedAfter = absl::Seconds(30);

// Returns nullopt if the query lacks the parameter, or if its value is malformed.
std::optional<bool> FlagInQuery(const std::string& query, absl::string_view name) {
  for (const absl::string_view part : absl::StrSplit(query, '&')) {
    const std::pair<absl::string_view, absl::string_view> pair = absl::StrSplit(part, absl::MaxSplits('=', 1));
    bool is_set = true;
    if (pair.first == name && (pair.second.empty() || absl::SimpleAtob(pair.second, &is_set))) return is_set;
  }
  return std::nullopt;
}

bool ReadRegisteredIds(const std::string& text, const std::string& node, HostChange* change) {
  const auto body = consul::ParseBody(text, change->is_instance ? consul::Body::kService : consul::Body::kCheck);
  if (!body.ok()) return false;
  const consul::Registrant from{node, /*is_agent=*/true, change->file};
  const auto parsed = change->is_instance ? ParseAgentService(*body, from) : ParseAgentCheck(*body, from);
  if (!parsed.ok() || !consul::Validate(parsed->add()).ok()) return false;
  const consulpb::Add& add = parsed->add();
  change->instance = change->is_instance ? add.registrations(0).id() : add.checks(0).service_id();
  for (const consulpb::Check& check : add.checks()) change->checks.insert(check.id());
  return true;
}

int RepairRank(const HostChange& change) {
  if (change.instance.empty()) return 0;
  return change.is_instance ? 1 : 2;
}

}  // namespace

std::optional<HostChange> HostChange::Of(const server::HttpRequest& request, const std::string& node) {
  absl::string_view route = request.path;
  if (request.method != "PUT" || !absl::ConsumePrefix(&route, "/v1/agent/")) return std::nullopt;
  HostChange change;
  change.file = HeaderOf(request, consul::kFileHeader);
  if (route == "service/register" || route == "check/register") {
    change.is_instance = route == "service/register";
    change.drops_other_checks = FlagInQuery(request.query, "replace-existing-checks").value_or(false);
    if (!ReadRegisteredIds(request.body, node, &change)) return std::nullopt;
  } else if (absl::ConsumePrefix(&route, "service/deregister/")) {
    change.is_instance = change.removes = true;
    change.instance = std::string(route);
  } else if (absl::ConsumePrefix(&route, "check/deregister/")) {
    change.removes = true;
    change.checks.emplace(route);
  } else {
    const bool is_of_instance = absl::ConsumePrefix(&route, "service/maintenance/");
    const std::optional<bool> enables = FlagInQuery(request.query, "enable");
    if ((!is_of_instance && route != "maintenance") || !enables.has_value()) return std::nullopt;
    if (is_of_instance) change.instance = std::string(route);
    change.removes = !*enables;
    change.checks.insert(consul::MaintenanceCheckId(change.instance));
  }
  if (route.empty()) return std::nullopt;
  change.request = {.method = "PUT", .path = request.path, .query = request.query, .body = request.body};
  for (const auto& header : request.headers) {
    if (!header.first.starts_with("Accept")) change.request.headers.push_back(header);
  }
  return change;
}

size_t HostChange::Bytes() const {
  size_t bytes = request.path.size() + request.query.size() + request.body.size() + instance.size();
  for (const auto& [name, value] : request.headers) bytes += value.size();
  for (const std::string& check : checks) bytes += check.size();
  return bytes;
}

bool WantedState::Note(const HostChange& change) {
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

std::vector<server::HttpRequest> WantedState::Repairs(const consulpb::NodeState& state, absl::Time now) {
  ForgetReaped(state, now);
  std::set<std::string> instances;
  std::set<std::string> checks;
  for (const consulpb::Registration& record : state.records()) {
    instances.insert(record.id());
    for (const consulpb::Check& check : record.checks()) checks.insert(check.id());
  }
  std::vector<server::HttpRequest> repairs;
  std::set<std::string> restored;
  for (HostChange& each : wanted_) {
    const bool is_listed = instances.contains(each.instance);
    // An operator may end an instance's maintenance mode with `keelctl service drain`.
    const std::string maintenance = consul::MaintenanceCheckId(each.instance);
    if (is_listed && !each.instance.empty() && !checks.contains(maintenance)) each.checks.erase(maintenance);
    if (!each.is_instance && !is_listed && !restored.contains(each.instance)) each.checks.clear();
    std::string missing;
    for (const std::string& check : each.checks) {
      if (!checks.contains(check)) absl::StrAppend(&missing, absl::BytesToHexString(check), ",");
    }
    const bool is_due = each.is_instance && (!is_listed || restored.contains(each.instance));
    if (missing.empty() && !is_due) continue;
    if (each.is_instance) restored.insert(each.instance);
    repairs.emplace_back(each.request).headers.emplace_back(consul::kRestoreHeader, "," + missing);
  }
  return repairs;
}

}  // namespace keel::ctl::agent
