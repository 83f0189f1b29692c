// The routes that register and deregister instances and checks, and that feed TTL checks.

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/checks/address_rule.h"
#include "server/layers/discovery/checks/probe.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/consul/api_call.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/consul/field_names.h"
#include "server/layers/discovery/consul/locate.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/maintenance.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

// Refuses at once the checks whose URL has an address that the leader would refuse to call.
absl::Status CheckTargets(const ApiCall& call, const consulpb::Add& add, const std::string& instance) {
  for (const consulpb::Check& check : add.checks()) {
    const std::string host = HostOfUrl(check.probe().url());
    const std::optional<IpAddress> address = IpAddress::Parse(host);
    if (call.is_agent || !address.has_value() || std::ranges::count(kLocalHosts, host) > 0) continue;
    KEEL_RETURN_IF_ERROR((AddressRule{instance, call.node, call.options.check_networks}.Check(host, *address)));
  }
  return absl::OkStatus();
}

consulpb::Request Removal(const std::string& node, const std::string& id, const std::string& check) {
  consulpb::Request request;
  request.mutable_remove()->set_node(node);
  request.mutable_remove()->set_id(id);
  request.mutable_remove()->set_check(check);
  return request;
}

Registrant RegistrantOf(const ApiCall& call) {
  constexpr size_t kFileBytesMax = 1024;
  return {call.node, call.is_agent, call.is_agent ? HeaderOf(call.request, kFileHeader).substr(0, kFileBytesMax) : ""};
}

void SetOrigin(const std::string& origin, consulpb::Add* add) {
  for (consulpb::Registration& instance : *add->mutable_registrations()) instance.set_origin(origin);
  for (consulpb::Check& check : *add->mutable_checks()) check.set_origin(origin);
}

void SetOrigin(const ApiCall& call, consulpb::Request* request) {
  constexpr size_t kOriginBytesMax = 64;
  if (!call.is_agent || !request->has_add()) return;
  SetOrigin(HeaderOf(call.request, kOriginHeader).substr(0, kOriginBytesMax), request->mutable_add());
}

// A restored registration adds only what is missing. Its checks are critical, because their first status is out of
// date.
void NarrowIfRestored(const ApiCall& call, consulpb::Add* add) {
  const std::string missing = HeaderOf(call.request, kRestoreHeader);
  if (!call.is_agent || missing.empty()) return;
  add->set_drops_other_checks(false);
  add->set_replaces_twins(false);
  add->set_keeps_health(false);
  auto& checks = *add->mutable_checks();
  const auto is_unwanted = [&missing](const consulpb::Check& check) {
    return !absl::StrContains(missing, absl::StrCat(",", absl::BytesToHexString(check.id()), ","));
  };
  checks.erase(std::remove_if(checks.begin(), checks.end(), is_unwanted), checks.end());
  for (consulpb::Check& check : checks) check.set_health(consulpb::CRITICAL);
}

// Returns false if the request has no age.
bool FailExpiredChecks(const ApiCall& call, consulpb::Add* add) {
  uint64_t age_ms = 0;
  if (!call.is_agent || !absl::SimpleAtoi(HeaderOf(call.request, kHoldHeader), &age_ms)) return false;
  for (consulpb::Check& check : *add->mutable_checks()) {
    if (check.kind() == consulpb::Check::TTL && check.period_ms() <= age_ms) check.set_health(consulpb::CRITICAL);
  }
  return true;
}

void HoldIfNew(Overlay& keys, consulpb::Add* add) {
  const std::string& id = add->registrations(0).id();
  if (keys.Has(RegistrationKey(add->node(), id)) && !keys.Has(CheckOwnerKey(add->node(), HoldCheckId(id)))) return;
  consulpb::Check& hold = *add->add_checks();
  hold.set_id(HoldCheckId(id));
  hold.set_name("Registration in progress");
  hold.set_output("The agent has not registered all checks of this instance yet; if this lasts, see its log");
  hold.set_service_id(id);
  hold.set_health(consulpb::CRITICAL);
}

// A removal that names a caller needs the right to the service. An agent names none when it clears up after a file.
void NameCaller(const ApiCall& call, consulpb::Request* request) {
  if (request->has_remove() && RegistrantOf(call).file.empty()) request->mutable_remove()->set_caller(call.node);
}

// Such a check is the instance's lease and status, which only Eureka's API keeps in step with its document.
absl::Status RefuseEurekaCheck(rest::Reading& reading, const std::string& node, const std::string& id) {
  const std::optional<consulpb::Registration> owner = OwnerOfCheck(reading.keys(), node, id);
  if (!owner.has_value() || !FindCheck(*owner, id)->expiry_removes()) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOf(Access::kWrite, *owner)));
  return absl::InvalidArgumentError("the check \"" + id + "\" belongs to an instance of Eureka; use Eureka's API");
}

// Consul soon restores these two checks. Here nobody could: a dead agent restores nothing, and a live one would take
// the removal of a maintenance mode for `keelctl service resume`.
absl::Status RefuseAgentsCheck(rest::Reading& reading, const std::string& node, const std::string& id) {
  const std::optional<consulpb::Registration> owner = OwnerOfCheck(reading.keys(), node, id);
  if (!owner.has_value()) return absl::OkStatus();
  const bool is_lease = id == kSerfHealth && !owner->agent().empty();
  if (!is_lease && !(IsFromAgent(*owner) && id == MaintenanceCheckId(owner->id()))) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOf(Access::kWrite, *owner)));
  return absl::InvalidArgumentError(absl::StrCat("the check \"", id, "\" belongs to the node's agent; ",
                                                 is_lease
                                                     ? "deregister the whole node if its host is gone"
                                                     : "end the maintenance there, or use `keelctl service resume`"));
}

absl::StatusOr<rest::Json> CatalogBody(const ApiCall& call, Body kind) {
  KEEL_ASSIGN_OR_RETURN(rest::Json body, ParseBody(call.request.body, kind));
  absl::Status error;
  const std::string& own = call.options.datacenter;
  if (rest::JsonFields(body, &error).Text("Datacenter", own) != own)
    return absl::FailedPreconditionError("No path to datacenter");
  KEEL_RETURN_IF_ERROR(error);
  return body;
}

}  // namespace

absl::Status RegisterService(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, ParseBody(call.request.body, Body::kService));
  KEEL_ASSIGN_OR_RETURN(consulpb::Request request, ParseAgentService(body, RegistrantOf(call)));
  KEEL_ASSIGN_OR_RETURN(const bool replaces, call.Flag("replace-existing-checks"));
  request.mutable_add()->set_drops_other_checks(replaces);
  SetOrigin(call, &request);
  NarrowIfRestored(call, request.mutable_add());
  KEEL_RETURN_IF_ERROR(CheckTargets(call, request.add(), request.add().registrations(0).address()));
  if (FailExpiredChecks(call, request.mutable_add())) {
    call.ReadThenChange(request, {}, [](rest::Reading& reading, consulpb::Request* sent) {
      HoldIfNew(reading.keys(), sent->mutable_add());
      return absl::OkStatus();
    });
  } else {
    call.Change(request, HttpResponse());
  }
  return absl::OkStatus();
}

absl::Status DeregisterService(ApiCall& call) {
  call.ReadThenChange({}, {}, [&call](rest::Reading& reading, consulpb::Request* request) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const std::string node, NodeOfInstance(call, reading, call.subject));
    *request = Removal(node, call.subject, "");
    NameCaller(call, request);
    return absl::OkStatus();
  });
  return absl::OkStatus();
}

absl::Status RegisterCheck(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, ParseBody(call.request.body, Body::kCheck));
  KEEL_ASSIGN_OR_RETURN(const consulpb::Request draft, ParseAgentCheck(body, RegistrantOf(call)));
  call.ReadThenChange(draft, {}, [&call](rest::Reading& reading, consulpb::Request* request) -> absl::Status {
    const std::string& id = request->add().checks(0).service_id();
    const std::string node = NodeOfInstance(call, reading, id).value_or(call.node);
    request->mutable_add()->set_node(node);
    const auto owner = reading.keys().Load<consulpb::Registration>(RegistrationKey(node, id));
    if (owner.has_value()) KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOf(Access::kWrite, *owner)));
    SetOrigin(call, request);
    NarrowIfRestored(call, request->mutable_add());
    FailExpiredChecks(call, request->mutable_add());
    return CheckTargets(call, request->add(), owner.has_value() ? owner->address() : "");
  });
  return absl::OkStatus();
}

absl::Status DeregisterCheck(ApiCall& call) {
  KEEL_RETURN_IF_ERROR(RefuseBuiltInCheck(call.subject));
  call.ReadThenChange({}, {}, [&call](rest::Reading& reading, consulpb::Request* request) {
    *request = Removal(NodeOfCheck(call, reading, call.subject), "", call.subject);
    NameCaller(call, request);
    return RefuseEurekaCheck(reading, request->remove().node(), call.subject);
  });
  return absl::OkStatus();
}

absl::Status FeedCheck(ApiCall& call, consulpb::Health health, const std::string& output) {
  KEEL_RETURN_IF_ERROR(RefuseBuiltInCheck(call.subject));
  call.Heartbeat([&call, health, output = output.substr(0, kCheckOutputBytesMax)](rest::Reading& reading,
                                                                                  consulpb::Report* report) {
    const Effect effect = health == consulpb::CRITICAL ? Effect::kMayWithdraw : Effect::kHarmless;
    report->set_node(NodeOfCheck(call, reading, call.subject, effect));
    report->set_check(call.subject);
    report->set_health(health);
    report->set_output(output);
    return RefuseEurekaCheck(reading, report->node(), call.subject);
  });
  return absl::OkStatus();
}

absl::Status UpdateCheck(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, ParseBody(call.request.body, Body::kCheckUpdate));
  absl::Status error;
  const rest::JsonFields fields(body, &error);
  KEEL_ASSIGN_OR_RETURN(const consulpb::Health health, ParseHealth(fields.Text("Status")));
  const std::string output = fields.Text("Output");
  return error.ok() ? FeedCheck(call, health, output) : error;
}

absl::Status SetMaintenance(ApiCall& call) {
  if (call.query.First("enable").empty()) return absl::InvalidArgumentError("Missing value for enable");
  KEEL_ASSIGN_OR_RETURN(const bool enables, call.Flag("enable"));
  call.ReadThenChange({}, {}, [&call, enables](rest::Reading& reading, consulpb::Request* request) -> absl::Status {
    const std::string node = NodeOfInstance(call, reading, call.subject).value_or(call.node);
    *request = MaintenanceRequest(node, call.subject, enables, call.query.First("reason"));
    SetOrigin(call, request);
    NameCaller(call, request);
    if (call.subject.empty() || reading.keys().Has(RegistrationKey(node, call.subject))) return absl::OkStatus();
    return absl::NotFoundError("No service registered with ID \"" + call.subject + "\"");
  });
  return absl::OkStatus();
}

absl::Status RegisterInCatalog(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, CatalogBody(call, Body::kCatalogRegistration));
  KEEL_ASSIGN_OR_RETURN(const consulpb::Request request, ParseCatalogRegistration(body));
  // An instance takes an id on its node, and shows the node to its team.
  const bool is_open = call.options.callers.opens_names || request.add().node() == call.address;
  const bool needs_node =
      !is_open && request.add().registrations_size() == 1 && !request.add().registrations(0).id().empty();
  call.ReadThenChange(request, rest::JsonResponse("true"),
                      [needs_node](rest::Reading& reading, consulpb::Request* sent) -> absl::Status {
                        const std::string node = StoredNodeName(reading, sent->add().node());
                        sent->mutable_add()->set_node(node);
                        for (consulpb::Registration& each : *sent->mutable_add()->mutable_registrations())
                          each.set_id(StoredInstanceId(reading, node, each.id()));
                        for (consulpb::Check& each : *sent->mutable_add()->mutable_checks())
                          each.set_service_id(StoredInstanceId(reading, node, each.service_id()));
                        KEEL_RETURN_IF_ERROR(CheckNodeName(reading, sent->add()));
                        if (!ReadNode(reading.keys(), node).agent().empty())
                          SetOrigin(kCatalogOrigin, sent->mutable_add());
                        return needs_node ? reading.Authorize(NeedsOfKey(Access::kWrite, kNodeRightsPrefix + node))
                                          : absl::OkStatus();
                      });
  return absl::OkStatus();
}

absl::Status DeregisterFromCatalog(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, CatalogBody(call, Body::kCatalogRemoval));
  absl::Status error;
  const rest::JsonFields fields(body, &error);
  const consulpb::Request request =
      Removal(fields.Text("Node"), fields.Text("ServiceID"), fields.Has("ServiceID") ? "" : fields.Text("CheckID"));
  KEEL_RETURN_IF_ERROR(error);
  if (request.remove().node().empty()) return absl::FailedPreconditionError("Must provide node");
  call.ReadThenChange(request, rest::JsonResponse("true"), [](rest::Reading& reading, consulpb::Request* sent) {
    sent->mutable_remove()->set_node(StoredNodeName(reading, sent->remove().node()));
    sent->mutable_remove()->set_id(StoredInstanceId(reading, sent->remove().node(), sent->remove().id()));
    KEEL_RETURN_IF_ERROR(RefuseAgentsCheck(reading, sent->remove().node(), sent->remove().check()));
    return RefuseEurekaCheck(reading, sent->remove().node(), sent->remove().check());
  });
  return absl::OkStatus();
}

}  // namespace keel::server::consul
