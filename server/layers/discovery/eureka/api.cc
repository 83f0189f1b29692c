#include "server/layers/discovery/eureka/api.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "server/layers/discovery/catalog_call.h"
#include "server/layers/discovery/eureka/instances.h"
#include "server/layers/discovery/eureka/registry.h"
#include "server/layers/discovery/eureka/xml.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/transport/net/gzip.h"

namespace keel::server::eureka {
namespace {

using consulpb::Registration;
using consulpb::Request;
using Call = consul::CatalogCall;

constexpr size_t kDocumentBytesMax = 2u << 20;

// Returns the instance that registered last under this id. The status 404 makes a client register again.
absl::StatusOr<Registration> FindInstance(rest::Reading& reading, const std::string& id) {
  Registration found;
  found.set_id(id);
  found.set_service(id.substr(0, id.find('/')));
  // This comes first, so that the status does not tell another team which instances exist.
  KEEL_RETURN_IF_ERROR(reading.Authorize(consul::NeedsOf(Access::kWrite, found)));
  consul::ForEachWithId(reading.keys(), id, [&found](const Registration& each) {
    if (!each.eureka().empty() && each.create_index() > found.create_index()) found = each;
    return true;
  });
  if (found.eureka().empty()) return absl::NotFoundError("");
  return found;
}

absl::StatusOr<rest::Json> ReadDocument(const HttpRequest& request) {
  std::string body = request.body;
  if (absl::EqualsIgnoreCase(HeaderOf(request, "Content-Encoding"), "gzip")) {
    KEEL_ASSIGN_OR_RETURN(body, Gunzip(request.body, kDocumentBytesMax));
  }
  return absl::StartsWith(absl::StripLeadingAsciiWhitespace(body), "<") ? ParseXml(body) : rest::ParseJson(body);
}

// Clients find an instance by its VIPs, so each needs the right to the service of that name. An instance also shows
// the record of its node to its team.
absl::Status AuthorizeNames(rest::Reading& reading, const consulpb::Add& add, const std::string& caller) {
  absl::Status error;
  const rest::Json document = StoredDocument(add.registrations(0));
  for (const char* field : {"vipAddress", "secureVipAddress"}) {
    const std::string vips = rest::JsonFields(document, &error).Text(field);
    for (const absl::string_view vip : absl::StrSplit(vips, ',', absl::SkipWhitespace())) {
      const consul::PublicPrefixes prefixes(std::string(absl::StripAsciiWhitespace(vip)));
      KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOfPrefix(Access::kWrite, prefixes.catalog)));
    }
  }
  if (add.node() == caller || !reading.keys().Has(consul::RegistrationKey(add.node(), ""))) return error;
  return reading.Authorize(NeedsOfKey(Access::kRead, consul::kNodeRightsPrefix + add.node()));
}

// An override that exists counts before the registration's. The override UP also counts before OUT_OF_SERVICE.
void KeepOverride(const Registration& former, consulpb::Add* add) {
  const consulpb::Check* set = consul::FindCheck(former, OverrideCheckId(former.id()));
  if (set != nullptr && add->checks_size() > 1) add->mutable_checks()->RemoveLast();
  if (add->checks_size() > 1) set = &add->checks(1);
  if (set != nullptr && set->output() == "UP" && LeaseStatus(add->checks(0)) == "OUT_OF_SERVICE")
    SetLeaseStatus("UP", add->mutable_checks(0));
}

absl::Status Register(const consul::CallerRules& rules, Call& call, const std::string& app) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, ReadDocument(call.request));
  KEEL_ASSIGN_OR_RETURN(const Request draft, ParseInstance(app, body));
  call.ReadThenChange(draft, {.status = 204}, [&rules, &call](rest::Reading& reading, Request* request) {
    consulpb::Add& add = *request->mutable_add();
    const Registration former = FindInstance(reading, add.registrations(0).id()).value_or(Registration());
    add.set_former_node(former.node());
    KeepOverride(former, &add);
    if (rules.opens_names) return absl::OkStatus();
    return AuthorizeNames(reading, add, consul::AddressOfCaller(call.request, rules.trusted_proxies));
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

absl::Status CheckStatus(const std::string& status) {
  if (IsStatus(status)) return absl::OkStatus();
  return absl::InvalidArgumentError("?value=" + status + ": give UP, DOWN, STARTING, OUT_OF_SERVICE or UNKNOWN");
}

// Adds the instance's lease to `add`, if that gives it another status.
void ChangeLease(const Registration& instance, const std::string& status, consulpb::Add* add) {
  const consulpb::Check* const lease = consul::FindCheck(instance, LeaseCheckId(instance.id()));
  if (lease != nullptr && LeaseStatus(*lease) != status) SetLeaseStatus(status, &(*add->add_checks() = *lease));
}

absl::Status SetStatus(Call& call, const std::string& id) {
  const std::string status = call.query.First("value");
  KEEL_RETURN_IF_ERROR(CheckStatus(status));
  call.ReadThenChange({}, {}, [id, status](rest::Reading& reading, Request* request) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const Registration instance, FindInstance(reading, id));
    consulpb::Add add;
    add.set_node(instance.node());
    *add.add_checks() = OverrideCheck(id, status);
    if (status == "UP") ChangeLease(instance, status, &add);
    *request->mutable_add() = std::move(add);
    return absl::OkStatus();
  });
  return absl::OkStatus();
}

// The instance gets the status that the request gives, or else the one that it has registered.
absl::Status ClearStatus(Call& call, const std::string& id) {
  const std::string status = call.query.First("value");
  if (!status.empty()) KEEL_RETURN_IF_ERROR(CheckStatus(status));
  const auto reset = std::make_shared<Request>();
  const auto look = [id, status, reset](rest::Reading& reading) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const Registration instance, FindInstance(reading, id));
    reset->Clear();
    reset->mutable_add()->set_node(instance.node());
    const rest::Json document = StoredDocument(instance);
    if (consul::FindCheck(instance, OverrideCheckId(id)) == nullptr || document.is_null()) return absl::OkStatus();
    ChangeLease(instance, status.empty() || status == "UNKNOWN" ? document["status"].get<std::string>() : status,
                reset->mutable_add());
    return absl::OkStatus();
  };
  call.Read(rest::NeedsToList({}), Consistency::kLinearizable, look, [&call, id, reset] {
    Request removal;
    removal.mutable_remove()->set_node(reset->add().node());
    removal.mutable_remove()->set_check(OverrideCheckId(id));
    if (reset->add().checks().empty()) return call.Change(removal, HttpResponse());
    call.Change(*reset, [&call, removal](const std::string&) { call.Change(removal, HttpResponse()); });
  });
  return absl::OkStatus();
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
  if (path[0] == "apps" && path.size() == 2 && path[1] == "delta") return Selection{Shape::kDelta};
  if (path[0] == "apps" && path.size() == 2) return Selection{Shape::kApplication, path[1]};
  if (path[0] == "apps" && path.size() == 3) return Selection{Shape::kInstance, path[1], "instanceId", path[2]};
  if (path.size() != 2) return std::nullopt;
  if (path[0] == "instances") return Selection{Shape::kInstance, "", "instanceId", path[1]};
  if (path[0] == "vips") return Selection{Shape::kApplications, "", "vipAddress", path[1]};
  if (path[0] == "svips") return Selection{Shape::kApplications, "", "secureVipAddress", path[1]};
  return std::nullopt;
}

absl::Status Dispatch(const consul::CallerRules& rules, RecentChanges* changes, Call& call) {
  absl::Status no_route =
      absl::NotFoundError("Keel serves Eureka's API below /eureka/, and has no such route; see docs/eureka.md");
  std::vector<std::string> path = absl::StrSplit(call.request.path, '/', absl::SkipEmpty());
  if (path.size() < 2 || path[0] != "eureka") return no_route;
  path.erase(path.begin(), path.begin() + (path.size() > 2 && path[1] == "v2" ? 2 : 1));
  const std::string& method = call.request.method;
  if (const std::optional<Selection> selection = SelectionOf(path); selection.has_value() && method == "GET") {
    call.caller.name = {"eureka", "Read"};
    ReadRegistry(call, *selection, changes);
    return absl::OkStatus();
  }
  if (path[0] != "apps" || path.size() > 4) return no_route;
  if (path.size() == 2 && method == "POST") {
    call.caller.name = {"eureka", "Register"};
    return Register(rules, call, path[1]);
  }
  for (const auto& route : kInstanceRoutes) {
    if (path.size() < 3 || method != route.method || (path.size() == 4 ? path[3] : "") != route.last_part) continue;
    call.caller.name = {"eureka", route.name};
    return route.handle(call, CatalogId(path[1], path[2]));
  }
  return no_route;
}

}  // namespace

void Serve(const consul::CallerRules& rules, RecentChanges* changes, rest::Backend* backend, HttpRequest request,
           HttpDone done) {
  const auto call = std::make_shared<Call>(backend, std::move(request), std::move(done));
  if (const absl::Status started = Dispatch(rules, changes, *call); !started.ok()) call->Fail(started);
}

}  // namespace keel::server::eureka
