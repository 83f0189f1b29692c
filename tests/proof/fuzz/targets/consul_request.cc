// Input: records of one letter for the kind of request, and its JSON or XML body. After the letter p comes a command's
// bytes.

#include <expat.h>
#include "base/check.h"
#include "base/status_macros.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/consul/shapes.h"
#include "server/layers/discovery/eureka/instances.h"
#include "server/layers/discovery/eureka/xml.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/memory_state.h"
#include "tests/proof/fuzz/mutation.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace consul_request_target {

namespace consul = server::consul;

constexpr char kNode[] = "10.0.0.1";

absl::StatusOr<consulpb::Request> Parse(std::string_view record) {
  const uint8_t kind = TakeByte(&record);
  if (kind == 'p') {
    if (auto request = consul::ParseRequest(std::string(record))) return *std::move(request);
    return absl::InvalidArgumentError("no command");
  }
  if (kind == 'x') {
    KEEL_ASSIGN_OR_RETURN(const nlohmann::json document, server::eureka::ParseXml(std::string(record)));
    return server::eureka::ParseInstance("WEB", document);
  }
  KEEL_ASSIGN_OR_RETURN(const nlohmann::json body, server::rest::ParseJson(std::string(record)));
  if (kind == 's') return consul::ParseAgentService(body, {kNode});
  if (kind == 'c') return consul::ParseAgentCheck(body, {kNode});
  if (kind == 'n') return consul::ParseCatalogRegistration(body);
  if (kind == 't') return consul::ParseTxn(body);
  if (kind == 'e') return server::eureka::ParseInstance("WEB", body);
  KEEL_ASSIGN_OR_RETURN(consulpb::Request request, consul::ParseSession(body, kNode));
  request.mutable_create_session()->set_id("id");
  return request;
}

bool Apply(const consulpb::Request& request, storage::StateStore* store) {
  return ApplyFamilyCommand(consul::ToFamilyRequest(request).command, store);
}

void CheckListings(const storage::StateStore& store) {
  const storage::ReadView view = store.View();
  server::Overlay keys(&view);
  const std::vector<std::string> names = keys.Below(consul::kPublicPrefix);
  KEEL_CHECK_EQ(names.size(), keys.Below("/keel/consul/ids/").size());
  for (const std::string& name : names) {
    const std::optional<consul::Listing> listing = consul::ReadListing(keys, consul::kPublicPrefix + name);
    KEEL_CHECK(listing.has_value() && !listing->instance.slot().empty() &&
               consul::HealthEntryJson(*listing, "").is_object());
    const std::string xml = server::eureka::ToXml("instance", server::eureka::InstanceJson(*listing));
    XML_Parser parser = XML_ParserCreate(nullptr);
    KEEL_CHECK(XML_Parse(parser, xml.data(), static_cast<int>(xml.size()), 1) == XML_STATUS_OK) << xml;
    XML_ParserFree(parser);
  }
}

bool Run(std::string_view input) {
  const auto store = OpenState(std::make_shared<storage::MemoryMedium>());
  std::vector<consulpb::Request> removals(1);
  removals.back().mutable_txn()->add_operations()->set_verb(consulpb::Operation::DELETE_TREE);
  bool has_all_passed = !input.empty();
  for (const std::string& record : SplitRecords(input)) {
    const absl::StatusOr<consulpb::Request> request = Parse(record);
    has_all_passed &= request.ok() && Apply(*request, store.get());
    if (request.ok() && request->has_add()) removals.emplace_back().mutable_remove()->set_node(request->add().node());
    if (request.ok() && request->has_create_session())
      removals.emplace_back().mutable_end_session()->set_id(request->create_session().id());
  }
  CheckListings(*store);
  for (const consulpb::Request& removal : removals) KEEL_CHECK(Apply(removal, store.get()));
  // Lock delays and the endpoints that are leaving go with their leases.
  const etcdserverpb::RangeResponse left = AllPairs(*store);
  for (const mvccpb::KeyValue& pair : left.kvs()) {
    if (pair.key() == consul::kSpentKey || pair.key().starts_with(consul::kDeparturePrefix)) continue;
    KEEL_CHECK(pair.lease() != 0 && (pair.key().starts_with(consul::kDelayPrefix) || !pair.key().starts_with('/')))
        << pair.key();
  }
  return has_all_passed;
}

// Turns JSON into its command, so that the command's fields can be changed too.
void MutateRecord(std::string* record, Random* random) {
  consulpb::Request request = Parse(*record).value_or(consulpb::Request());
  MutateField(&request, random);
  *record = "p" + request.SerializeAsString();
}

std::vector<std::string> Seeds() {
  const std::string service =
      R"(s{"Name":"web","ID":"a","Port":80,"Tags":["x=y"],"Meta":{"k":"<"},"Check":{"TTL":"9s","Status":"passing"}})";
  consulpb::Request failure;
  failure.mutable_report()->set_node(kNode);
  failure.mutable_report()->set_check("service:a");
  failure.mutable_report()->set_health(consulpb::CRITICAL);
  return {
      JoinRecords(
          {service, R"(o{"TTL":"10s","LockDelay":2,"Checks":["service:a"]})",
           R"(t[{"KV":{"Verb":"lock","Key":"k","Session":"id","Value":"YQ=="}},{"KV":{"Verb":"get-tree","Key":"k"}}])",
           "p" + failure.SerializeAsString()}),
      JoinRecords(
          {service,
           R"(s{"name":"Web","port":80,"checks":[{"http":"http://localhost/","interval":"1s","header":{"A":["b"]}},{"GRPC":":1/x","Interval":9}]})",
           R"(c{"Name":"disk","TCP":"a:1","Interval":"1m"})",
           R"(n{"Node":"10.0.0.1","Address":"::2","Service":{"Service":"db","ID":"a"},"Check":{"Name":"service:a"}})"}),
      JoinRecords(
          {R"(e{"instance":{"app":"WEB","hostName":"h","ipAddr":"10.0.0.1","port":{"$":80,"@enabled":"true"},"status":"UP","x":[{"y":1}],
                   "dataCenterInfo":{"name":"Amazon","metadata":{"instance-id":"i"}},"leaseInfo":{"durationInSecs":9},"metadata":{"a":"b"}}})",
           R"(x<instance><app>WEB</app><hostName>x</hostName><ipAddr>10.0.0.2</ipAddr><port enabled="true">80</port></instance>)",
           service})};
}

}  // namespace consul_request_target

Target ConsulRequestTarget() {
  return {"consul_request", &consul_request_target::Seeds, &consul_request_target::Run,
          &consul_request_target::MutateRecord};
}

}  // namespace keel::fuzz
