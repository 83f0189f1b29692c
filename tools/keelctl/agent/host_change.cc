#include "tools/keelctl/agent/host_change.h"

#include <utility>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/status_macros.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/consul/field_names.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/maintenance.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/transport/http/http_text.h"
#include "server/transport/http/query.h"

namespace keel::ctl::agent {
namespace {

namespace consul = server::consul;

absl::Status ReadRegistration(const server::Query& query, const std::string& node, HostChange* change) {
  KEEL_ASSIGN_OR_RETURN(
      const auto body,
      consul::ParseBody(change->request.body, change->is_instance ? consul::Body::kService : consul::Body::kCheck));
  const consul::Registrant from{node, /*is_agent=*/true, change->file};
  KEEL_ASSIGN_OR_RETURN(change->parsed,
                        change->is_instance ? ParseAgentService(body, from) : ParseAgentCheck(body, from));
  const consulpb::Add& add = change->parsed.add();
  KEEL_RETURN_IF_ERROR(consul::Validate(add));
  change->instance = change->is_instance ? add.registrations(0).id() : add.checks(0).service_id();
  for (const consulpb::Check& check : add.checks()) change->checks.insert(check.id());
  if (!change->is_instance) return absl::OkStatus();
  constexpr char kFlag[] = "replace-existing-checks";
  change->drops_other_checks = query.Has(kFlag);
  if (query.First(kFlag).empty() || absl::SimpleAtob(query.First(kFlag), &change->drops_other_checks))
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("Invalid value for ?", kFlag));
}

absl::Status ReadMaintenance(const server::Query& query, const std::string& node, HostChange* change) {
  bool enables = false;
  if (!absl::SimpleAtob(query.First("enable"), &enables))
    return absl::InvalidArgumentError("Missing or invalid value for enable");
  change->removes = !enables;
  change->checks.insert(consul::MaintenanceCheckId(change->instance));
  change->parsed = consul::MaintenanceRequest(node, change->instance, enables, query.First("reason"));
  return absl::OkStatus();
}

// If `status` is empty, the body has it and the output.
absl::Status ReadHeartbeat(const std::string& check, std::string status, std::string output, HostChange* change) {
  if (status.empty()) {
    KEEL_ASSIGN_OR_RETURN(const auto body, consul::ParseBody(change->request.body, consul::Body::kCheckUpdate));
    absl::Status error;
    const server::rest::JsonFields fields(body, &error);
    status = fields.Text("Status");
    output = fields.Text("Output");
    KEEL_RETURN_IF_ERROR(error);
  }
  KEEL_ASSIGN_OR_RETURN(const consulpb::Health health, consul::ParseHealth(status));
  consulpb::Report& report = *change->parsed.mutable_report();
  report.set_check(check);
  report.set_health(health);
  report.set_output(output.substr(0, consul::kCheckOutputBytesMax));
  change->checks.insert(check);
  return consul::RefuseBuiltInCheck(check);
}

absl::Status ReadRoute(absl::string_view route, const server::Query& query, const std::string& node,
                       HostChange* change) {
  const auto is_below = [&route](absl::string_view prefix) {
    return route != prefix && absl::ConsumePrefix(&route, prefix);
  };
  if (route == "service/register" || route == "check/register") {
    change->is_instance = route == "service/register";
    return ReadRegistration(query, node, change);
  }
  if (is_below("service/deregister/")) {
    change->is_instance = change->removes = true;
    change->instance = std::string(route);
    return absl::OkStatus();
  }
  if (is_below("check/deregister/")) {
    change->removes = true;
    change->checks.emplace(route);
    return consul::RefuseBuiltInCheck(std::string(route));
  }
  if (is_below("service/maintenance/")) change->instance = std::string(route);
  if (!change->instance.empty() || route == "maintenance") return ReadMaintenance(query, node, change);
  constexpr std::pair<const char*, const char*> kHeartbeats[] = {
      {"check/pass/", "passing"}, {"check/warn/", "warning"}, {"check/fail/", "critical"}, {"check/update/", ""}};
  for (const auto& [prefix, status] : kHeartbeats) {
    if (is_below(prefix)) return ReadHeartbeat(std::string(route), status, query.First("note"), change);
  }
  return absl::NotFoundError("");
}

}  // namespace

absl::StatusOr<HostChange> HostChange::Of(const server::HttpRequest& request, const std::string& node, absl::Time at) {
  absl::string_view route = request.path;
  if (request.method != "PUT" || !absl::ConsumePrefix(&route, "/v1/agent/")) return absl::NotFoundError("");
  HostChange change;
  change.at = at;
  change.file = HeaderOf(request, consul::kFileHeader);
  change.request = {.method = "PUT", .path = request.path, .query = request.query, .body = request.body};
  for (const auto& header : request.headers) {
    if (!header.first.starts_with("Accept")) change.request.headers.push_back(header);
  }
  const server::Query query = server::ParseQuery(request.query);
  KEEL_RETURN_IF_ERROR(ReadRoute(route, query, node, &change));
  for (const char* name : {"ns", "partition", "peer", "filter"}) {
    if (const std::string value = query.First(name); !value.empty() && value != "default")
      return consul::NotServedError(absl::StrCat("?", name, "=", value));
  }
  return change;
}

size_t HostChange::Bytes() const {
  size_t bytes = request.path.size() + request.query.size() + request.body.size() + instance.size();
  for (const auto& [name, value] : request.headers) bytes += value.size();
  for (const std::string& check : checks) bytes += check.size();
  return bytes;
}

std::string CredentialOf(const server::HttpRequest& request) {
  std::string credential = server::ParseQuery(request.query).First("token");
  for (const char* name : {"X-Consul-Token", "Authorization"}) {
    if (credential.empty()) credential = std::string(absl::StripPrefix(HeaderOf(request, name), "Bearer "));
  }
  return credential;
}

server::HttpRequest WithCredential(server::HttpRequest request, const std::string& credential) {
  if (!credential.empty())
    request.headers.emplace_back(credential.starts_with("Basic ") ? "Authorization" : "X-Consul-Token", credential);
  return request;
}

}  // namespace keel::ctl::agent
