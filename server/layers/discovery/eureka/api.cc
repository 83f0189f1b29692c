#include "server/layers/discovery/eureka/api.h"

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "server/layers/discovery/catalog_call.h"
#include "server/layers/discovery/eureka/instances.h"
#include "server/layers/discovery/eureka/registry.h"
#include "server/layers/discovery/listings.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::eureka {
namespace {

using consulpb::Registration;
using consulpb::Request;
using Call = consul::CatalogCall;

// Two nodes have the same id only if their registrations overtook each other.
constexpr size_t kNamesakesMax = 16;

// Returns the instance that registered last under this id. The status 404 makes a client register again.
absl::StatusOr<Registration> FindInstance(rest::Reading& reading, const std::string& id) {
  std::vector<Registration> instances = consul::InstancesWithId(reading, id, kNamesakesMax);
  std::erase_if(instances, [](const Registration& each) { return each.eureka().empty(); });
  if (instances.empty()) return absl::NotFoundError("");
  return *std::ranges::max_element(instances, {}, &Registration::create_index);
}

absl::Status Register(Call& call, const std::string& app) {
  if (absl::StrContains(HeaderOf(call.request, "Content-Type"), "xml")) {
    call.Respond(Text(415, "Keel takes registrations only as JSON; set the client to use that"));
    return absl::OkStatus();
  }
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, rest::ParseJson(call.request.body));
  KEEL_ASSIGN_OR_RETURN(const Request draft, ParseInstance(app, body));
  call.ReadThenChange(draft, {.status = 204}, [](rest::Reading& reading, Request* request) {
    const absl::StatusOr<Registration> former = FindInstance(reading, request->add().registrations(0).id());
    if (former.ok()) request->mutable_add()->set_former_node(former->node());
    return absl::OkStatus();
  });
  return absl::OkStatus();
}

absl::Status Renew(Call& call, const std::string& id) {
  call.Heartbeat([&call, id](rest::Reading& reading, consulpb::Report* report) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const Registration instance, FindInstance(reading, id));
    KEEL_ASSIGN_OR_RETURN(const rest::Json document, rest::ParseJson(instance.eureka()));
    absl::Status error;
    uint64_t changed_at = 0;
    const bool is_outdated = absl::SimpleAtoi(call.query.First("lastDirtyTimestamp"), &changed_at) &&
                             changed_at > rest::JsonFields(document, &error).Number("lastDirtyTimestamp");
    if (is_outdated || consul::FindCheck(instance, LeaseCheckId(id)) == nullptr) return absl::NotFoundError("");
    report->set_kind(consulpb::Report::RENEWAL);
    report->set_node(instance.node());
    report->set_check(LeaseCheckId(id));
    return error;
  });
  return absl::OkStatus();
}

// Sends a request about an instance, once its node is known.
absl::Status ChangeInstance(Call& call, const std::string& id, const Request& draft) {
  call.ReadThenChange(draft, {}, [id](rest::Reading& reading, Request* request) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const Registration instance, FindInstance(reading, id));
    if (request->has_add()) request->mutable_add()->set_node(instance.node());
    if (request->has_remove()) request->mutable_remove()->set_node(instance.node());
    if (request->has_add_meta()) request->mutable_add_meta()->set_node(instance.node());
    return absl::OkStatus();
  });
  return absl::OkStatus();
}

absl::Status Cancel(Call& call, const std::string& id) {
  Request request;
  request.mutable_remove()->set_id(id);
  return ChangeInstance(call, id, request);
}

absl::Status SetStatus(Call& call, const std::string& id) {
  const std::string status = call.query.First("value");
  if (!IsStatus(status))
    return absl::InvalidArgumentError("?value=" + status + ": give UP, DOWN, STARTING, OUT_OF_SERVICE or UNKNOWN");
  Request request;
  consulpb::Check& check = *request.mutable_add()->add_checks();
  check.set_id(OverrideCheckId(id));
  check.set_name("Eureka status override");
  check.set_service_id(id);
  check.set_health(status == "UP" ? consulpb::PASSING : consulpb::CRITICAL);
  check.set_output(status);
  return ChangeInstance(call, id, request);
}

absl::Status ClearStatus(Call& call, const std::string& id) {
  Request request;
  request.mutable_remove()->set_check(OverrideCheckId(id));
  return ChangeInstance(call, id, request);
}

absl::Status SetMetadata(Call& call, const std::string& id) {
  Request request;
  request.mutable_add_meta()->set_id(id);
  for (const auto& [name, value] : call.query.pairs) {
    if (name == "token") continue;
    consulpb::Pair& pair = *request.mutable_add_meta()->add_meta();
    pair.set_name(name);
    pair.set_value(value);
  }
  return ChangeInstance(call, id, request);
}

// These routes are below apps/APP/ID.
constexpr struct {
  const char* method;
  const char* last_part;
  const char* name;
  absl::Status (*handle)(Call&, const std::string& id);
} kInstanceRoutes[] = {{"PUT", "", "Renew", Renew},
                       {"DELETE", "", "Cancel", Cancel},
                       {"PUT", "status", "SetStatus", SetStatus},
                       {"DELETE", "status", "ClearStatus", ClearStatus},
                       {"PUT", "metadata", "SetMetadata", SetMetadata}};

std::optional<Selection> SelectionOf(const std::vector<std::string>& path) {
  using Shape = Selection::Shape;
  if (path[0] == "apps" && path.size() == 1) return Selection();
  if (path[0] == "apps" && path.size() == 2) return Selection{Shape::kApplication, path[1]};
  if (path[0] == "apps" && path.size() == 3) return Selection{Shape::kInstance, path[1], "instanceId", path[2]};
  if (path.size() != 2) return std::nullopt;
  if (path[0] == "instances") return Selection{Shape::kInstance, "", "instanceId", path[1]};
  if (path[0] == "vips") return Selection{Shape::kApplications, "", "vipAddress", path[1]};
  if (path[0] == "svips") return Selection{Shape::kApplications, "", "secureVipAddress", path[1]};
  return std::nullopt;
}

absl::Status Dispatch(Call& call) {
  absl::Status no_route =
      absl::NotFoundError("Keel serves Eureka's API below /eureka/, and has no such route; see docs/eureka.md");
  std::vector<std::string> path = absl::StrSplit(call.request.path, '/', absl::SkipEmpty());
  if (path.size() < 2 || path[0] != "eureka") return no_route;
  path.erase(path.begin(), path.begin() + (path.size() > 2 && path[1] == "v2" ? 2 : 1));
  const std::string& method = call.request.method;
  if (const std::optional<Selection> selection = SelectionOf(path); selection.has_value() && method == "GET") {
    call.caller.name = {"eureka", "Read"};
    // This status makes a client fetch the whole registry.
    path.size() == 2 && selection->app == "delta" ? call.Respond({.status = 403}) : ReadRegistry(call, *selection);
    return absl::OkStatus();
  }
  if (path[0] != "apps" || path.size() > 4) return no_route;
  if (path.size() == 2 && method == "POST") {
    call.caller.name = {"eureka", "Register"};
    return Register(call, path[1]);
  }
  for (const auto& route : kInstanceRoutes) {
    if (path.size() < 3 || method != route.method || (path.size() == 4 ? path[3] : "") != route.last_part) continue;
    call.caller.name = {"eureka", route.name};
    return route.handle(call, CatalogId(path[1], path[2]));
  }
  return no_route;
}

}  // namespace

void Serve(rest::Backend* backend, HttpRequest request, HttpDone done) {
  const auto call = std::make_shared<Call>(backend, std::move(request), std::move(done));
  if (const absl::Status started = Dispatch(*call); !started.ok()) call->Fail(started);
}

}  // namespace keel::server::eureka
