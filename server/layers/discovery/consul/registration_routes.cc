// The routes that register and deregister instances and checks, and that feed TTL checks.

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/checks/address_rule.h"
#include "server/layers/discovery/checks/probe.h"
#include "server/layers/discovery/consul/api_call.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/listings.h"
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
    if (!address.has_value() || std::ranges::count(kLocalHosts, host) > 0) continue;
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

absl::StatusOr<rest::Json> CatalogBody(const ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(rest::Json body, rest::ParseJson(call.request.body));
  absl::Status error;
  const std::string& own = call.options.datacenter;
  if (rest::JsonFields(body, &error).Text("Datacenter", own) != own)
    return absl::FailedPreconditionError("No path to datacenter");
  KEEL_RETURN_IF_ERROR(error);
  return body;
}

}  // namespace

absl::Status RegisterService(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, rest::ParseJson(call.request.body));
  KEEL_ASSIGN_OR_RETURN(consulpb::Request request, ParseAgentService(body, call.node));
  KEEL_ASSIGN_OR_RETURN(const bool replaces, call.Flag("replace-existing-checks"));
  request.mutable_add()->set_drops_other_checks(replaces);
  KEEL_RETURN_IF_ERROR(CheckTargets(call, request.add(), request.add().registrations(0).address()));
  call.Change(request, HttpResponse());
  return absl::OkStatus();
}

absl::Status DeregisterService(ApiCall& call) {
  call.ReadThenChange(
      Removal(call.node, call.subject, ""), {}, [&call](rest::Reading& reading, consulpb::Request* request) {
        // An id that only one node has can be removed from anywhere.
        const auto instances = InstancesWithId(reading, call.subject, 2);
        if (instances.size() == 1) request->mutable_remove()->set_node(instances.front().node());
        if (instances.size() < 2 || reading.keys().Has(RegistrationKey(call.node, call.subject)))
          return absl::OkStatus();
        return absl::NotFoundError(absl::StrCat("Unknown service ID \"", call.subject, "\" on the node ", call.node,
                                                ", and several others have it; use catalog/deregister"));
      });
  return absl::OkStatus();
}

absl::Status RegisterCheck(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, rest::ParseJson(call.request.body));
  KEEL_ASSIGN_OR_RETURN(const consulpb::Request draft, ParseAgentCheck(body, call.node));
  call.ReadThenChange(draft, {}, [&call](rest::Reading& reading, consulpb::Request* request) {
    const auto owner =
        reading.keys().Load<consulpb::Registration>(RegistrationKey(call.node, request->add().checks(0).service_id()));
    return CheckTargets(call, request->add(), owner.has_value() ? owner->address() : "");
  });
  return absl::OkStatus();
}

absl::Status DeregisterCheck(ApiCall& call) {
  call.Change(Removal(call.node, "", call.subject), HttpResponse());
  return absl::OkStatus();
}

absl::Status FeedCheck(ApiCall& call, consulpb::Health health, const std::string& output) {
  call.Heartbeat(
      [&call, health, output = output.substr(0, kCheckOutputBytesMax)](rest::Reading&, consulpb::Report* report) {
        report->set_node(call.node);
        report->set_check(call.subject);
        report->set_health(health);
        report->set_output(output);
        return absl::OkStatus();
      });
  return absl::OkStatus();
}

absl::Status UpdateCheck(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, rest::ParseJson(call.request.body));
  absl::Status error;
  const rest::JsonFields fields(body, &error);
  KEEL_ASSIGN_OR_RETURN(const consulpb::Health health, ParseHealth(fields.Text("Status")));
  const std::string output = fields.Text("Output");
  return error.ok() ? FeedCheck(call, health, output) : error;
}

absl::Status SetMaintenance(ApiCall& call) {
  if (call.query.First("enable").empty()) return absl::InvalidArgumentError("Missing value for enable");
  KEEL_ASSIGN_OR_RETURN(const bool enables, call.Flag("enable"));
  const consulpb::Request draft = MaintenanceRequest(call.node, call.subject, enables, call.query.First("reason"));
  call.ReadThenChange(draft, {}, [&call](rest::Reading& reading, consulpb::Request*) {
    if (call.subject.empty() || reading.keys().Has(RegistrationKey(call.node, call.subject))) return absl::OkStatus();
    return absl::NotFoundError("No service registered with ID \"" + call.subject + "\"");
  });
  return absl::OkStatus();
}

absl::Status RegisterInCatalog(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, CatalogBody(call));
  KEEL_ASSIGN_OR_RETURN(const consulpb::Request request, ParseCatalogRegistration(body));
  call.Change(request, rest::JsonResponse("true"));
  return absl::OkStatus();
}

absl::Status DeregisterFromCatalog(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, CatalogBody(call));
  absl::Status error;
  const rest::JsonFields fields(body, &error);
  const consulpb::Request request =
      Removal(fields.Text("Node"), fields.Text("ServiceID"), fields.Has("ServiceID") ? "" : fields.Text("CheckID"));
  KEEL_RETURN_IF_ERROR(error);
  if (request.remove().node().empty()) return absl::FailedPreconditionError("Must provide node");
  call.Change(request, rest::JsonResponse("true"));
  return absl::OkStatus();
}

}  // namespace keel::server::consul
