#include "server/layers/discovery/consul/api.h"

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/consul/api_call.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/transport/net/request_target.h"

namespace keel::server::consul {
namespace {

struct Route {
  enum class Filters { kNo, kYes };

  std::string_view method;
  const char* path;  // It is below /v1/. If it ends with a slash, the subject follows.
  absl::Status (*handle)(ApiCall&);
  Filters filters = Filters::kNo;
};

template <consulpb::Health kHealth>
absl::Status FeedCheckWithNote(ApiCall& call) {
  return FeedCheck(call, kHealth, call.query.First("note"));
}

constexpr auto kFilters = Route::Filters::kYes;
constexpr Route kRoutes[] = {
    {"GET", "kv/", GetKey},
    {"PUT", "kv/", PutKey},
    {"DELETE", "kv/", DeleteKey},
    {"PUT", "txn", RunTxn},
    {"PUT", "session/create", OpenSession},
    {"PUT", "session/renew/", RenewSession},
    {"PUT", "session/destroy/", DestroySession},
    {"GET", "session/info/", GetSession},
    {"GET", "session/list", ListSessions},
    {"GET", "session/node/", ListSessions},
    {"GET", "health/service/", ListHealth, kFilters},
    {"GET", "health/checks/", ListServiceChecks, kFilters},
    {"GET", "health/node/", ListNodeChecks, kFilters},
    {"GET", "health/state/", ListChecksInState, kFilters},
    {"GET", "catalog/services", ListServiceNames, kFilters},
    {"GET", "catalog/service/", ListInstances, kFilters},
    {"GET", "catalog/nodes", ListNodes, kFilters},
    {"GET", "catalog/node/", GetNode, kFilters},
    {"GET", "catalog/node-services/", GetNode, kFilters},
    {"GET", "catalog/datacenters", ListDatacenters},
    {"PUT", "catalog/register", RegisterInCatalog},
    {"PUT", "catalog/deregister", DeregisterFromCatalog},
    {"PUT", "agent/service/register", RegisterService},
    {"PUT", "agent/service/deregister/", DeregisterService},
    {"PUT", "agent/service/maintenance/", SetMaintenance},
    {"PUT", "agent/maintenance", SetMaintenance},
    {"PUT", "agent/check/register", RegisterCheck},
    {"PUT", "agent/check/deregister/", DeregisterCheck},
    {"PUT", "agent/check/pass/", FeedCheckWithNote<consulpb::PASSING>},
    {"PUT", "agent/check/warn/", FeedCheckWithNote<consulpb::WARNING>},
    {"PUT", "agent/check/fail/", FeedCheckWithNote<consulpb::CRITICAL>},
    {"PUT", "agent/check/update/", UpdateCheck},
    {"GET", "agent/services", ListOwnServices, kFilters},
    {"GET", "agent/checks", ListOwnChecks, kFilters},
    {"GET", "agent/service/", GetOwnService},
    {"GET", "agent/health/service/id/", GetOwnHealth},
    {"GET", "agent/health/service/name/", GetOwnHealth},
    {"PUT", "agent/keel/join", JoinAgent},
    {"PUT", "agent/keel/alive", RenewAgent},
    {"GET", "agent/keel/state", GetAgentState},
    {"PUT", "agent/keel/report", ReportAgentCheck},
    {"GET", "agent/self", GetSelf},
    {"GET", "status/leader", GetLeader},
    {"GET", "status/peers", ListPeers},
    {"GET", "operator/raft/configuration", GetRaftConfiguration},
};

constexpr std::pair<std::string_view, const char*> kNotServed[] = {
    {"acl/", "Consul's ACLs, but has users, roles and `keelctl token`"},
    {"agent/connect/", "the service mesh"},
    {"catalog/connect/", "the service mesh"},
    {"health/connect/", "the service mesh"},
    {"connect/", "the service mesh"},
    {"config", "the service mesh"},
    {"discovery-chain/", "the service mesh"},
    {"agent/members", "gossip, but has `keelctl member list`"},
    {"agent/join/", "gossip"},
    {"coordinate/", "gossip"},
    {"event/", "gossip"},
    {"peering", "federation"},
    {"query", "prepared queries"},
    {"snapshot", "Consul's snapshots, but has `keelctl snapshot`"},
    {"agent/", "this route of an agent"},
    {"operator/", "this route for operators"},
};

absl::Status Dispatch(const Route& route, ApiCall& call) {
  const Query& query = call.query;
  if (const std::string dc = query.First("dc"); !dc.empty() && dc != call.options.datacenter)
    return absl::FailedPreconditionError(kOtherDatacenterText);
  if (query.Has("stale") && query.Has("consistent"))
    return absl::InvalidArgumentError("Cannot specify ?stale with ?consistent, conflicting semantics.");
  // A parameter that narrows an answer or guards a write must never be ignored.
  if (!DecodeUrl(call.request.query, UrlPart::kQuery).has_value())
    return absl::InvalidArgumentError("the query has a malformed % escape");
  for (const char* name : {"ns", "partition", "peer"}) {
    if (const std::string value = query.First(name); !value.empty() && value != "default")
      return NotServedError(absl::StrCat("?", name, "=", value));
  }
  if (route.filters == Route::Filters::kNo && !query.First("filter").empty())
    return NotServedError("?filter on this route");
  const std::string_view path = route.path;
  if (path.ends_with('/') && path != "kv/" && call.subject.empty())
    return absl::InvalidArgumentError(absl::StrCat("Missing name or ID after ", route.path));
  call.caller.name = {"consul", route.path};
  if (!path.starts_with("agent/") && path != "session/create") return route.handle(call);
  if (call.node.empty())
    return absl::InvalidArgumentError("the proxy's X-Forwarded-For has no IP address for the caller");
  const bool needs_agent = call.is_agent || call.request.path.starts_with(kAgentRoutes);
  if (!needs_agent || (call.is_agent && route.handle == JoinAgent)) return route.handle(call);
  VerifyAgent(call, [&route, &call] {
    if (const absl::Status started = route.handle(call); !started.ok()) call.Fail(started);
  });
  return absl::OkStatus();
}

}  // namespace

void Serve(const ApiOptions& options, rest::Backend* backend, HttpRequest request, HttpDone done) {
  if (std::optional<HttpResponse> answer = AnswerUncleanPath(request)) return done(*std::move(answer));
  // Load balancers probe this path.
  if (request.path == "/") return done(Text(200, "Keel serves Consul's API below /v1/"));
  const auto call = std::make_shared<ApiCall>(&options, backend, std::move(request), std::move(done));
  std::string path = call->request.path.starts_with("/v1/") ? call->request.path.substr(4) : "";
  if (path == "kv") path += '/';
  bool has_other_method = false;
  for (const Route& route : kRoutes) {
    const std::string_view pattern = route.path;
    if (!(pattern.ends_with('/') ? path.starts_with(pattern) : path == pattern)) continue;
    has_other_method = true;
    if (route.method != call->request.method) continue;
    call->subject = path.substr(pattern.size());
    if (const absl::Status started = Dispatch(route, *call); !started.ok()) call->Fail(started);
    return;
  }
  if (has_other_method) return call->Respond(Text(405, absl::StrCat("method ", call->request.method, " not allowed")));
  for (const auto& [prefix, what] : kNotServed) {
    if (path.starts_with(prefix)) return call->Fail(NotServedError(what));
  }
  call->Respond(Text(404, "Keel serves Consul's API below /v1/, and has no such route; see docs/consul.md"));
}

}  // namespace keel::server::consul
