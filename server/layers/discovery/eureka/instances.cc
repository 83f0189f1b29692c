#include "server/layers/discovery/eureka/instances.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::eureka {
namespace {

using rest::Json;
using rest::JsonFields;

constexpr uint64_t kLeaseSeconds = 90;
constexpr uint64_t kRenewalSeconds = 30;

Json PortJson(uint64_t port, bool is_enabled) {
  return Json::object_t{{"$", port}, {"@enabled", is_enabled ? "true" : "false"}};
}

Json ReadPort(const JsonFields& fields, const char* name, bool is_enabled) {
  if (!fields.At(name).is_object()) return PortJson(fields.Number(name, UINT16_MAX), is_enabled);
  const JsonFields port = fields.Object(name);
  return PortJson(port.Number("$", UINT16_MAX), port.At("@enabled").is_null() ? is_enabled : port.Flag("@enabled"));
}

// Java's clients load the class that the document names, so it is never the one that a registrant has sent.
Json ReadDataCenter(const JsonFields& fields) {
  if (fields.Text("name") != "Amazon")
    return Json::object_t{{"@class", "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo"}, {"name", "MyOwn"}};
  std::map<std::string, std::string> metadata = fields.TextMap("metadata");
  metadata.erase("@class");
  return Json::object_t{{"@class", "com.netflix.appinfo.AmazonInfo"}, {"name", "Amazon"}, {"metadata", metadata}};
}

// Some clients read a field in any case of letters, so a second spelling would bypass the checks of the first.
void EraseKnownFields(Json* document) {
  constexpr char kKnown[] =
      " @class metadata overriddenstatus hostname ipaddr vipaddress securevipaddress homepageurl statuspageurl "
      "healthcheckurl securehealthcheckurl appgroupname asgname sid lastupdatedtimestamp lastdirtytimestamp "
      "datacenterinfo instanceid status port secureport countryid iscoordinatingdiscoveryserver actiontype leaseinfo "
      "app ";
  std::erase_if(document->get_ref<Json::object_t&>(), [&kKnown](const auto& field) {
    return absl::StrContains(kKnown, " " + absl::AsciiStrToLower(field.first) + " ");
  });
}

// Gives each known field its one type, because a client rejects the whole registry for one malformed instance. Unknown
// fields stay as they are.
Json Normalized(const JsonFields& fields) {
  Json document = fields.json();
  EraseKnownFields(&document);
  for (const char* name : {"hostName", "ipAddr", "vipAddress", "secureVipAddress", "homePageUrl", "statusPageUrl",
                           "healthCheckUrl", "secureHealthCheckUrl", "appGroupName", "asgName", "sid"}) {
    if (fields.Has(name)) document[name] = fields.Text(name);
  }
  for (const char* name : {"lastUpdatedTimestamp", "lastDirtyTimestamp"})
    document[name] = absl::StrCat(fields.Number(name, INT64_MAX));
  document["dataCenterInfo"] = ReadDataCenter(fields.Object("dataCenterInfo"));
  document["instanceId"] = fields.Text(
      "instanceId", fields.Object("dataCenterInfo").Object("metadata").Text("instance-id", fields.Text("hostName")));
  const std::string status = absl::AsciiStrToUpper(fields.Text("status", "UP"));
  document["status"] = IsStatus(status) ? status : "UNKNOWN";
  document["port"] = ReadPort(fields, "port", /*is_enabled=*/true);
  document["securePort"] = ReadPort(fields, "securePort", /*is_enabled=*/false);
  document["countryId"] = std::max<uint64_t>(1, fields.Number("countryId", INT32_MAX));
  document["isCoordinatingDiscoveryServer"] = "false";
  document["actionType"] = "ADDED";
  const JsonFields lease = fields.Object("leaseInfo");
  const auto seconds = [&lease](const char* name, uint64_t otherwise) {
    return lease.Number(name, INT32_MAX) > 0 ? lease.Number(name) : otherwise;
  };
  document["leaseInfo"] = Json::object_t{{"renewalIntervalInSecs", seconds("renewalIntervalInSecs", kRenewalSeconds)},
                                         {"durationInSecs", seconds("durationInSecs", kLeaseSeconds)},
                                         {"registrationTimestamp", 0},
                                         {"lastRenewalTimestamp", 0},
                                         {"evictionTimestamp", 0},
                                         {"serviceUpTimestamp", 0}};
  return document;
}

// Returns the stored document, or makes one for an instance that came by another protocol.
Json DocumentOf(const consul::Listing& listing) {
  const consulpb::Registration& instance = listing.instance;
  if (Json stored = StoredDocument(instance); !stored.is_null()) return stored;
  const std::string& host = consul::HostOf(instance, listing.node);
  const std::string vip = absl::AsciiStrToLower(instance.service());
  const Json document = Json::object_t{{"instanceId", instance.node() + ":" + instance.id()},
                                       {"hostName", host},
                                       {"ipAddr", host},
                                       {"port", instance.port()},
                                       {"vipAddress", vip},
                                       {"secureVipAddress", vip}};
  absl::Status unused;
  return Normalized(JsonFields(document, &unused));
}

// An override counts unless the instance has since said that it is down or starting.
std::string StatusOf(const consul::Listing& listing, const consulpb::Check* set) {
  const consulpb::Check* const lease = listing.instance.eureka().empty()
                                           ? nullptr
                                           : consul::FindCheck(listing.instance, LeaseCheckId(listing.instance.id()));
  std::string own = lease == nullptr ? "UP" : LeaseStatus(*lease);
  if (set != nullptr && set->output() != "UP" &&
      (lease == nullptr || own == "UP" || own == "OUT_OF_SERVICE" || set->modify_index() > lease->modify_index()))
    return set->output();
  const consulpb::Check& worst = consul::WorstCheck(listing.instance, listing.node);
  if (own != "UP" || worst.health() != consulpb::CRITICAL) return own;
  return worst.kind() == consulpb::Check::MAINTENANCE ? "OUT_OF_SERVICE" : "DOWN";
}

}  // namespace

std::string CatalogId(const std::string& app, const std::string& instance_id) {
  return absl::AsciiStrToLower(app) + "/" + instance_id;
}

bool IsStatus(const std::string& text) {
  return text == "UP" || text == "DOWN" || text == "STARTING" || text == "OUT_OF_SERVICE" || text == "UNKNOWN";
}

void SetLeaseStatus(const std::string& status, consulpb::Check* lease) {
  lease->set_notes("The instance's status is " + status);
  lease->set_health(status == "UP" ? consulpb::PASSING : consulpb::CRITICAL);
}

std::string LeaseStatus(const consulpb::Check& lease) {
  const std::string status = lease.notes().substr(lease.notes().rfind(' ') + 1);
  return IsStatus(status) ? status : "UP";
}

consulpb::Check OverrideCheck(const std::string& id, const std::string& status) {
  consulpb::Check check;
  check.set_id(OverrideCheckId(id));
  check.set_name("Eureka status override");
  check.set_service_id(id);
  check.set_health(status == "UP" ? consulpb::PASSING : consulpb::CRITICAL);
  check.set_output(status);
  return check;
}

Json StoredDocument(const consulpb::Registration& instance) {
  absl::StatusOr<Json> stored = rest::ParseJson(instance.eureka());
  const bool is_sound =
      stored.ok() && stored->is_object() && (*stored)["status"].is_string() && (*stored)["instanceId"].is_string();
  return is_sound ? *std::move(stored) : Json();
}

absl::StatusOr<consulpb::Request> ParseInstance(const std::string& app, const Json& body) {
  absl::Status error;
  const JsonFields fields = JsonFields(body, &error).Object("instance");
  for (const char* name : {"hostName", "ipAddr"}) {
    if (!fields.Has(name)) fields.Refuse(absl::StrCat("instance.", name), "given");
  }
  if (!absl::EqualsIgnoreCase(fields.Text("app"), app)) fields.Refuse("instance.app", app + ", as in the path");
  KEEL_RETURN_IF_ERROR(error);
  const Json document = Normalized(fields);

  consulpb::Request request;
  request.mutable_add()->set_node(fields.Text("ipAddr"));
  consulpb::Registration& instance = *request.mutable_add()->add_registrations();
  instance.set_id(CatalogId(app, document["instanceId"]));
  instance.set_service(absl::AsciiStrToLower(app));
  instance.set_address(fields.Text("ipAddr"));
  instance.set_port(document[document["securePort"]["@enabled"] == "true" ? "securePort" : "port"]["$"]);
  instance.set_passing_weight(1);
  instance.set_warning_weight(1);
  instance.set_eureka(document.dump());
  instance.set_changed_at(fields.Number("lastDirtyTimestamp", INT64_MAX));
  for (const auto& [name, value] : fields.TextMap("metadata")) {
    if (name == "@class") continue;
    consulpb::Pair& pair = *instance.add_meta();
    pair.set_name(name);
    pair.set_value(value);
  }
  consulpb::Check& lease = *request.mutable_add()->add_checks();
  lease.set_id(LeaseCheckId(instance.id()));
  lease.set_name("Eureka lease");
  lease.set_service_id(instance.id());
  lease.set_kind(consulpb::Check::TTL);
  lease.set_period_ms(1000 * document["leaseInfo"]["durationInSecs"].get<uint64_t>());
  lease.set_expiry_removes(true);
  SetLeaseStatus(document["status"], &lease);
  if (const std::string set = fields.Text("overriddenStatus"); IsStatus(set) && set != "UNKNOWN")
    *request.mutable_add()->add_checks() = OverrideCheck(instance.id(), set);
  KEEL_RETURN_IF_ERROR(error);
  return request;
}

Json InstanceJson(const consul::Listing& listing) {
  Json document = DocumentOf(listing);
  document["app"] = absl::AsciiStrToUpper(listing.instance.service());
  Json& metadata = document["metadata"] = Json::object();
  for (const consulpb::Pair& pair : listing.instance.meta()) metadata[pair.name()] = pair.value();
  metadata.erase("@class");
  const consulpb::Check* const set = consul::FindCheck(listing.instance, OverrideCheckId(listing.instance.id()));
  const bool is_overridden = set != nullptr && IsStatus(set->output());
  document["overriddenStatus"] = is_overridden ? set->output() : "UNKNOWN";
  document["status"] = StatusOf(listing, is_overridden ? set : nullptr);
  return document;
}

}  // namespace keel::server::eureka
