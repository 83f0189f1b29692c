#include "server/layers/discovery/consul/shapes.h"

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "base/sha256.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/transport/http/http_text.h"
#include "server/transport/http/query.h"

namespace keel::server::consul {
namespace {

using consulpb::Registration;
using rest::Json;

// Moves the values into an object. An initializer list would copy them.
template <size_t kCount>
Json JsonObjectOf(std::pair<const char*, Json> (&&fields)[kCount]) {
  Json::object_t object;
  for (auto& [name, value] : fields) object.emplace(name, std::move(value));
  return object;
}

Json TextsJson(const google::protobuf::RepeatedPtrField<std::string>& texts) {
  return Json::array_t(texts.begin(), texts.end());
}

Json MetaJson(const Registration& owner) {
  Json meta = Json::object();
  for (const consulpb::Pair& pair : owner.meta()) meta[pair.name()] = pair.value();
  return meta;
}

Json StoredObject(const std::string& text) {
  absl::StatusOr<Json> parsed = rest::ParseJson(text);
  return parsed.ok() && parsed->is_object() ? *std::move(parsed) : Json::object();
}

Json CheckJson(const Registration& owner, const consulpb::Check& check) {
  Json definition = StoredObject(check.definition());
  const bool has_type = check.kind() != consulpb::Check::FIXED && check.id() != kSerfHealth;
  std::string type = has_type ? consulpb::Check::Kind_Name(check.kind()) : "";
  for (const char* name : {"GRPC", "TCP", "HTTP"}) {
    if (definition.contains(name) && definition.contains("Interval")) type = name;
  }
  return JsonObjectOf({{"Node", owner.node()},
                       {"CheckID", check.id()},
                       {"Name", check.name()},
                       {"Status", HealthName(check.health())},
                       {"Notes", check.notes()},
                       {"Output", check.output()},
                       {"ServiceID", owner.id()},
                       {"ServiceName", owner.service()},
                       {"ServiceTags", TextsJson(owner.tags())},
                       {"Type", absl::AsciiStrToLower(type)},
                       {"Definition", std::move(definition)},
                       {"CreateIndex", check.create_index()},
                       {"ModifyIndex", check.modify_index()}});
}

Json OwnHealthJson(const Listing& listing) {
  Json entry = JsonObjectOf({{"AggregatedStatus", HealthName(WorstCheck(listing.instance, listing.node).health())},
                             {"Service", AgentServiceJson(listing.instance)},
                             {"Checks", Json::array()}});
  for (const Registration* owner : {&listing.instance, &listing.node}) {
    for (const Json& check : ChecksJson(*owner)) {
      if (check["CheckID"] != kSerfHealth) entry["Checks"].push_back(check);
      if (check["Type"] == "maintenance") entry["AggregatedStatus"] = "maintenance";
    }
  }
  return entry;
}

}  // namespace

Json EntryJson(const consulpb::Entry& entry) {
  Json json = Json::object_t{{"Key", entry.key()},
                             {"Flags", entry.flags()},
                             {"LockIndex", entry.lock_index()},
                             {"Value", nullptr},
                             {"CreateIndex", entry.create_index()},
                             {"ModifyIndex", entry.modify_index()}};
  if (!entry.value().empty()) json["Value"] = absl::Base64Escape(entry.value());
  if (!entry.session().empty()) json["Session"] = entry.session();
  return json;
}

Json SessionJson(const consulpb::Session& session) {
  Json json = Json::object_t{{"ID", session.id()},
                             {"Name", session.name()},
                             {"Node", session.node()},
                             {"LockDelay", session.lock_delay_nanos()},
                             {"Behavior", session.deletes_keys() ? "delete" : "release"},
                             {"TTL", session.ttl()},
                             {"NodeChecks", TextsJson(session.node_checks())},
                             {"ServiceChecks", nullptr},
                             {"CreateIndex", session.index()},
                             {"ModifyIndex", session.index()}};
  for (const std::string& id : session.service_checks())
    json["ServiceChecks"].push_back(Json::object_t{{"ID", id}, {"Namespace", ""}});
  return json;
}

Json NodeJson(const Registration& node, const std::string& datacenter) {
  return JsonObjectOf({{"ID", node.node_uuid()},
                       {"Node", node.node()},
                       {"Address", HostOf(node, node)},
                       {"Datacenter", datacenter},
                       {"TaggedAddresses", StoredObject(node.tagged_addresses())},
                       {"Meta", MetaJson(node)},
                       {"CreateIndex", node.create_index()},
                       {"ModifyIndex", node.modify_index()}});
}

Json ServiceJson(const Registration& instance) {
  return JsonObjectOf(
      {{"Kind", ""},
       {"ID", instance.id()},
       {"Service", instance.service()},
       {"Tags", TextsJson(instance.tags())},
       {"Address", instance.address()},
       {"TaggedAddresses", StoredObject(instance.tagged_addresses())},
       {"Meta", MetaJson(instance)},
       {"Port", instance.port()},
       {"Weights", Json::object_t{{"Passing", instance.passing_weight()}, {"Warning", instance.warning_weight()}}},
       {"EnableTagOverride", instance.tag_override()},
       {"Proxy", Json::object()},
       {"Connect", Json::object()},
       {"CreateIndex", instance.create_index()},
       {"ModifyIndex", instance.modify_index()}});
}

Json AgentServiceJson(const Registration& instance) {
  Json json = ServiceJson(instance);
  for (const char* name : {"CreateIndex", "ModifyIndex", "Kind", "Proxy", "Connect"}) json.erase(name);
  if (instance.tagged_addresses().empty()) json.erase("TaggedAddresses");
  return json;
}

Json HashedServiceJson(const Registration& instance) {
  Json json = AgentServiceJson(instance);
  Sha256 hash;
  hash.Update(JsonText(json));
  json["ContentHash"] = absl::BytesToHexString(hash.Finish().substr(0, 8));
  return json;
}

Json ChecksJson(const Registration& owner) {
  Json checks = Json::array();
  for (const consulpb::Check& check : owner.checks()) checks.push_back(CheckJson(owner, check));
  if (owner.id().empty() && FindCheck(owner, kSerfHealth) == nullptr &&
      (owner.address().empty() || IsCallersNode(owner))) {
    consulpb::Check serf;
    serf.set_id(kSerfHealth);
    serf.set_name("Serf Health Status");
    serf.set_output("Keel does not check a node that has no agent");
    checks.push_back(CheckJson(owner, serf));
  }
  return checks;
}

Json HealthEntryJson(const Listing& listing, const std::string& datacenter) {
  Json entry;
  entry["Node"] = NodeJson(listing.node, datacenter);
  entry["Service"] = ServiceJson(listing.instance);
  entry["Checks"] = ChecksJson(listing.node);
  for (Json& check : ChecksJson(listing.instance)) entry["Checks"].push_back(std::move(check));
  return entry;
}

Json CatalogEntryJson(const Listing& listing, const std::string& datacenter) {
  Json entry = NodeJson(listing.node, datacenter);
  entry["NodeMeta"] = std::move(entry["Meta"]);
  entry.erase("Meta");
  Json service = ServiceJson(listing.instance);
  for (const auto& [name, value] : service.items()) {
    entry[name.ends_with("Index") ? name : "Service" + (name == "Service" ? "Name" : name)] = std::move(value);
  }
  return entry;
}

bool WantsHealthAsText(const HttpRequest& request) {
  return ParseQuery(request.query).First("format") == "text" || HeaderOf(request, "Accept").starts_with("text/plain");
}

HttpResponse OwnHealthAnswer(const HttpRequest& request, const std::string& subject,
                             const std::vector<Listing>& listings) {
  const bool is_by_id = request.path.starts_with(kHealthByIdPath);
  Json entries = Json::array();
  consulpb::Health health = consulpb::PASSING;
  std::string status = "passing";
  for (const Listing& listing : listings) {
    Json& entry = entries.emplace_back(OwnHealthJson(listing));
    const consulpb::Health own = WorstCheck(listing.instance, listing.node).health();
    if (own > health) status = entry["AggregatedStatus"].get<std::string>();
    health = std::max(health, own);
  }
  if (listings.empty()) {
    status = (is_by_id ? "ServiceId " : "ServiceName ") + subject + " not found";
    if (is_by_id)
      entries.push_back(Json::object_t{{"AggregatedStatus", "critical"}, {"Service", nullptr}, {"Checks", nullptr}});
  }
  constexpr int kHttpStatusOfHealth[] = {200, 429, 503};
  const int code = listings.empty() ? 404 : kHttpStatusOfHealth[std::min(health, consulpb::CRITICAL)];
  if (WantsHealthAsText(request)) return Text(code, status);
  return {.status = code,
          .headers = {{"Content-Type", "application/json"}},
          .body = JsonText(is_by_id ? entries.front() : entries)};
}

Listing SampleListing() {
  Listing sample;
  for (Registration* owner : {&sample.instance, &sample.node}) {
    owner->add_tags();
    owner->add_meta()->set_name("*");
  }
  sample.instance.set_tagged_addresses(R"({"*":{"Address":"","Port":0}})");
  sample.node.set_tagged_addresses(R"({"*":""})");
  return sample;
}

}  // namespace keel::server::consul
