#include "tools/keelctl/agent/host_view.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "server/frontend/rest/call.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/consul/filter.h"
#include "server/layers/discovery/consul/shapes.h"
#include "server/layers/discovery/model/catalog_commands.h"
#include "server/layers/discovery/model/layout.h"
#include "server/transport/http/http_text.h"
#include "server/transport/http/query.h"

namespace keel::ctl::agent {
namespace {

namespace consul = server::consul;
using server::rest::Json;
using server::rest::JsonResponse;

constexpr std::string_view kSelfPath = "/v1/agent/self";
constexpr std::string_view kServicesPath = "/v1/agent/services";
constexpr std::string_view kChecksPath = "/v1/agent/checks";
constexpr std::string_view kServicePath = "/v1/agent/service/";

bool IsPastTtl(const consulpb::Check& check, absl::Duration age) {
  return absl::AbsDuration(age) >= absl::Milliseconds(check.period_ms());
}

consulpb::Check WithPresentHealth(consulpb::Check check, absl::Duration age) {
  if (check.kind() == consulpb::Check::TTL && IsPastTtl(check, age)) {
    check.set_health(consulpb::CRITICAL);
    check.set_output("TTL expired");
  }
  return check;
}

bool IsHealthPath(const std::string& path) {
  return path.starts_with(consul::kHealthByIdPath) || path.starts_with(consul::kHealthByNamePath);
}

// Every user of the host has the rights of the agent's own token.
bool IsOpenTo(const std::optional<std::string>& owner, const server::HttpRequest& request) {
  return owner == "" || owner == CredentialOf(request);
}

server::HttpResponse FilteredAnswer(const Json& entries, const server::HttpRequest& request, const Json& sample) {
  const auto filter = consul::CompileFilter(server::ParseQuery(request.query).First("filter"), sample);
  if (!filter.ok()) return server::Text(400, std::string(filter.status().message()));
  Json passed = Json::object();
  for (const auto& entry : entries.items()) {
    if ((*filter)(entry.value())) passed[entry.key()] = entry.value();
  }
  return JsonResponse(server::JsonText(passed));
}

server::HttpRequest HeartbeatOf(const consulpb::Check& check, const std::string& credential) {
  const Json body = {{"Status", absl::AsciiStrToLower(consulpb::Health_Name(check.health()))},
                     {"Output", check.output()}};
  return WithCredential(
      {.method = "PUT", .path = "/v1/agent/check/update/" + check.id(), .body = server::JsonText(body)}, credential);
}

}  // namespace

bool HostView::Serves(const server::HttpRequest& request) {
  const std::string& path = request.path;
  if (request.method != "GET" || (path != kSelfPath && path != kServicesPath && path != kChecksPath &&
                                  !path.starts_with(kServicePath) && !IsHealthPath(path)))
    return false;
  // A blocking query that is answered at once would make its caller spin.
  const server::Query query = server::ParseQuery(request.query);
  return query.First("hash").empty() && query.First("index").empty();
}

std::optional<server::HttpResponse> HostView::Read(const server::HttpRequest& request, absl::Time now) const {
  if (request.path == kSelfPath) return self_.empty() ? std::nullopt : std::optional(JsonResponse(self_));
  if (!is_complete_) return std::nullopt;
  if (IsHealthPath(request.path)) return ReadHealth(request, now);
  const auto is_shown = [&request](const auto& known) { return IsOpenTo(known.credential, request); };
  if (request.path.starts_with(kServicePath)) {
    const std::string id = request.path.substr(kServicePath.size());
    if (!instances_.contains(id)) return server::Text(404, "unknown service ID: " + id);
    if (!is_shown(instances_.at(id))) return std::nullopt;
    const Json json = consul::HashedServiceJson(instances_.at(id).record);
    server::HttpResponse answer = JsonResponse(server::JsonText(json));
    answer.headers.emplace_back(consul::kHashHeader, json["ContentHash"].get<std::string>());
    return answer;
  }
  Json services = Json::object();
  for (const auto& [id, instance] : instances_) {
    if (!instance.credential.has_value()) return std::nullopt;
    if (is_shown(instance)) services[id] = consul::ServiceJson(instance.record);
  }
  const consul::Listing sample = consul::SampleListing();
  if (request.path == kServicesPath) return FilteredAnswer(services, request, consul::ServiceJson(sample.instance));
  Json checks = Json::object();
  for (const auto& [id, check] : checks_) {
    if (!check.credential.has_value()) return std::nullopt;
    const std::string& instance = check.record.service_id();
    if (instance.empty() ? !is_shown(check) : !services.contains(instance)) continue;
    checks[id] = consul::ChecksJson(WithChecks(instance, {{id, check}}, now)).front();
  }
  return FilteredAnswer(checks, request, consul::ChecksJson(sample.node).front());
}

consulpb::Registration HostView::WithChecks(const std::string& id, const Checks& checks, absl::Time now) const {
  consulpb::Registration owner = id.empty() ? consulpb::Registration() : instances_.at(id).record;
  owner.set_node(node_);
  for (const auto& [name, check] : checks) {
    if (check.record.service_id() == id) *owner.add_checks() = WithPresentHealth(check.record, now - check.fed_at);
  }
  return owner;
}

std::optional<server::HttpResponse> HostView::ReadHealth(const server::HttpRequest& request, absl::Time now) const {
  const bool is_by_id = request.path.starts_with(consul::kHealthByIdPath);
  const std::string subject =
      request.path.substr((is_by_id ? consul::kHealthByIdPath : consul::kHealthByNamePath).size());
  std::vector<consul::Listing> listings;
  for (const auto& [id, instance] : instances_) {
    const bool may_have_name =
        !instance.credential.has_value() || absl::EqualsIgnoreCase(instance.record.service(), subject);
    if (is_by_id ? id != subject : !may_have_name) continue;
    if (!IsOpenTo(instance.credential, request)) return std::nullopt;
    listings.push_back({WithChecks(id, checks_, now), WithChecks("", checks_, now)});
  }
  return consul::OwnHealthAnswer(request, subject, listings);
}

std::optional<server::HttpResponse> HostView::Refusal(const HostChange& change) const {
  if (!is_complete_) return std::nullopt;
  if (change.is_heartbeat()) {
    const std::string& id = change.parsed.report().check();
    if (checks_.contains(id) && checks_.at(id).record.kind() == consulpb::Check::TTL) return std::nullopt;
    return server::Text(500, std::string(consul::NoTtlCheckError(id).message()));
  }
  if (change.is_instance || change.instance.empty() || instances_.contains(change.instance)) return std::nullopt;
  if (change.request.path.starts_with(kServicePath))
    return server::Text(404, "No service registered with ID \"" + change.instance + "\"");
  return server::Text(500, "ServiceID \"" + change.instance + "\" does not exist");
}

bool HostView::IsOvertaken(const HostChange& heartbeat) const {
  const auto check = checks_.find(heartbeat.parsed.report().check());
  return check != checks_.end() && check->second.fed_at > heartbeat.at;
}

bool HostView::HasExpired(const HostChange& heartbeat, absl::Time now) const {
  const auto check = checks_.find(heartbeat.parsed.report().check());
  return check != checks_.end() && IsPastTtl(check->second.record, now - heartbeat.at);
}

std::vector<HostChange> HostView::Expiries(absl::Time fed_before, absl::Time now) const {
  std::vector<HostChange> expiries;
  for (const auto& [id, check] : checks_) {
    // After a restart the time of the last heartbeat may be unknown.
    if (check.fed_at <= absl::UnixEpoch() || check.fed_at > fed_before ||
        WithPresentHealth(check.record, now - check.fed_at).health() == check.record.health())
      continue;
    const server::HttpRequest request = HeartbeatOf(WithPresentHealth(check.record, now - check.fed_at), check.feeder);
    if (auto expiry = HostChange::Of(request, node_, now); expiry.ok()) expiries.push_back(*std::move(expiry));
  }
  return expiries;
}

std::vector<HostChange> HostView::LostHeartbeats(const consulpb::NodeState& state, absl::Time now) const {
  std::vector<HostChange> heartbeats;
  for (const consulpb::Registration& record : state.records()) {
    for (const consulpb::Check& listed : record.checks()) {
      if (listed.kind() != consulpb::Check::TTL || !checks_.contains(listed.id())) continue;
      const Known<consulpb::Check>& known = checks_.at(listed.id());
      const consulpb::Check present = WithPresentHealth(known.record, now - known.fed_at);
      if (!known.is_reported || present.health() == listed.health()) continue;
      if (auto heartbeat = HostChange::Of(HeartbeatOf(present, known.feeder), node_, known.fed_at); heartbeat.ok())
        heartbeats.push_back(*std::move(heartbeat));
    }
  }
  return heartbeats;
}

std::vector<HostChange> HostView::LastHeartbeats() const {
  std::vector<HostChange> heartbeats;
  for (const auto& [id, check] : checks_) {
    if (check.record.kind() != consulpb::Check::TTL || check.record.health() == consulpb::CRITICAL ||
        check.fed_at <= absl::UnixEpoch())
      continue;
    consulpb::Check brief;  // The outputs could fill the state file.
    brief.set_id(id);
    brief.set_health(check.record.health());
    if (auto heartbeat = HostChange::Of(HeartbeatOf(brief, check.feeder), node_, check.fed_at - check.doubt);
        heartbeat.ok())
      heartbeats.push_back(*std::move(heartbeat));
  }
  return heartbeats;
}

bool HostView::ChangesStatus(const HostChange& heartbeat) const {
  const auto check = checks_.find(heartbeat.parsed.report().check());
  return check != checks_.end() &&
         WithPresentHealth(check->second.record, heartbeat.at - check->second.fed_at).health() !=
             heartbeat.parsed.report().health();
}

bool HostView::RepeatsFailedCheck(const HostChange& change) const {
  return std::ranges::any_of(change.checks, [&](const std::string& id) {
    const auto check = checks_.find(id);
    return check != checks_.end() && check->second.record.kind() == consulpb::Check::TTL &&
           WithPresentHealth(check->second.record, change.at - check->second.fed_at).health() != consulpb::PASSING;
  });
}

void HostView::Recall(const HostChange& change, absl::Time until) {
  Apply(change);
  if (!change.removes) recalled_.insert(change.checks.begin(), change.checks.end());
  const auto check = checks_.find(change.parsed.report().check());
  if (check == checks_.end()) return;
  check->second.is_reported = false;
  check->second.fed_at = until;
  check->second.doubt = until - change.at;
}

void HostView::TrustMemory(const consulpb::NodeState& state, bool is_rolled_back) {
  for (const consulpb::Registration& record : state.records()) {
    for (const consulpb::Check& listed : record.checks()) {
      if (!is_rolled_back) recalled_.erase(listed.id());
    }
  }
  for (const std::string& id : std::exchange(recalled_, {})) {
    if (const auto check = checks_.find(id); check != checks_.end()) check->second.is_reported = true;
  }
  if (!is_rolled_back || !has_followed_) return;
  for (auto& [id, check] : checks_)
    check.is_reported |= check.credential.has_value() && check.record.health() == consulpb::CRITICAL;
}

consulpb::NodeState HostView::ProbedChecks() const {
  consulpb::NodeState state;
  std::map<std::string, consulpb::Registration*> owners;
  for (const auto& [id, check] : checks_) {
    if (!check.record.probe().runs_on_agent()) continue;
    consulpb::Registration*& owner = owners[check.record.service_id()];
    if (owner == nullptr) owner = state.add_records();
    owner->set_id(check.record.service_id());
    *owner->add_checks() = check.record;
  }
  return state;
}

void HostView::NoteProbe(const std::string& id, consulpb::Health health, const std::string& output) {
  const auto check = checks_.find(id);
  if (check == checks_.end() || check->second.record.kind() == consulpb::Check::TTL) return;
  check->second.record.set_health(health);
  check->second.record.set_output(output);
}

void HostView::Anticipate(const HostChange& change) {
  const auto is_open = [&change](const auto& table, const std::string& id) {
    const auto known = table.find(id);
    return known == table.end() || IsOpenTo(known->second.credential, change.request) ||
           (change.is_heartbeat() && IsOpenTo(known->second.feeder, change.request));
  };
  if (is_open(instances_, change.instance) &&
      std::ranges::all_of(change.checks, [&](const std::string& id) { return is_open(checks_, id); }))
    Apply(change);
}

void HostView::Apply(const HostChange& change) {
  if (change.is_heartbeat()) {
    const consulpb::Report& report = change.parsed.report();
    if (const auto check = checks_.find(report.check()); check != checks_.end()) {
      check->second.record.set_health(report.health());
      check->second.record.set_output(report.output());
      check->second.fed_at = change.at;
      check->second.doubt = {};
      check->second.is_reported = true;
      check->second.feeder = CredentialOf(change.request);
    }
    return;
  }
  std::erase_if(checks_, [&change](const auto& each) {
    if (change.checks.contains(each.first)) return change.removes;
    return change.is_instance && (change.removes || change.drops_other_checks) &&
           each.second.record.service_id() == change.instance;
  });
  if (change.is_instance) instances_.erase(change.instance);
  const std::string credential = CredentialOf(change.request);
  for (const consulpb::Registration& instance : change.parsed.add().registrations())
    instances_[instance.id()] = {instance, credential};
  for (consulpb::Check check : change.parsed.add().checks()) {
    if (!change.checks.contains(check.id())) continue;
    bool is_reported = change.file.empty() && change.at > absl::UnixEpoch() && check.health() != consulpb::CRITICAL;
    if (const auto old = checks_.find(check.id()); old != checks_.end()) {
      check.set_health(WithPresentHealth(old->second.record, change.at - old->second.fed_at).health());
      is_reported = old->second.is_reported;
      // Reading a file again is no sign of its program's life.
      Known<consulpb::Check>& known = old->second;
      if (!change.file.empty() && known.fed_at > absl::UnixEpoch() && known.record.kind() == check.kind()) {
        check.set_health(known.record.health());
        known.record = check;
        known.credential = credential;
        continue;
      }
    }
    checks_[check.id()] = {check, credential, change.at, credential, is_reported};
  }
}

void HostView::Follow(const consulpb::NodeState& state, const std::set<std::string>& incomplete, absl::Time now) {
  is_complete_ = has_followed_ = true;
  auto instances = std::exchange(instances_, {});
  auto checks = checks_;
  std::erase_if(checks_, [&incomplete](const auto& each) {
    return each.second.record.kind() != consulpb::Check::TTL || !incomplete.contains(each.second.record.service_id());
  });
  for (const consulpb::Registration& record : state.records()) {
    if (!record.id().empty()) instances_[record.id()] = std::move(instances[record.id()]);
    for (const consulpb::Check& check : record.checks()) {
      if (check.id() == consul::kSerfHealth || check.id() == consul::HoldCheckId(record.id())) continue;
      Known<consulpb::Check>& known = checks_[check.id()] = std::move(checks[check.id()]);
      if (!known.credential.has_value() && !known.is_reported) known.record = check;
      known.record.set_service_id(record.id());
      // A heartbeat may be newer than the state.
      if (check.kind() != consulpb::Check::TTL || !known.is_reported) known.record.set_health(check.health());
      // After a restart only the catalog may know the last heartbeat, which came before now.
      if (check.kind() == consulpb::Check::TTL && !known.is_reported && check.health() != consulpb::CRITICAL &&
          known.credential.has_value()) {
        if (known.fed_at <= absl::UnixEpoch()) known.fed_at = now;
        known.is_reported = true;
      }
    }
  }
}

}  // namespace keel::ctl::agent
