// The routes that read services, nodes and checks.

#include <algorithm>
#include <set>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "records/service.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/consul/api_call.h"
#include "server/layers/discovery/consul/shapes.h"
#include "server/layers/discovery/listings.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

using consulpb::Registration;
using rest::Json;
using rest::Reading;
using Visit = absl::FunctionRef<void(const Registration&)>;

bool HasNodeMeta(const ApiCall& call, const Registration& node) {
  return std::ranges::all_of(call.query.All("node-meta"), [&node](const std::string& wanted) {
    return std::any_of(node.meta().begin(), node.meta().end(),
                       [&](const auto& pair) { return pair.name() + ":" + pair.value() == wanted; });
  });
}

bool HasTags(const ApiCall& call, const Registration& instance) {
  return std::ranges::all_of(call.query.All("tag"), [&instance](const std::string& wanted) {
    return std::any_of(instance.tags().begin(), instance.tags().end(),
                       [&](const auto& tag) { return absl::EqualsIgnoreCase(tag, wanted); });
  });
}

// A caller sees the nodes that it has the right to, and those of the instances that it sees.
void WalkCatalog(const ApiCall& call, Reading& reading, Visit visit_node, Visit visit_instance) {
  std::set<std::string> nodes;
  ForEachListing(reading, "", [&](const Listing& listing) {
    nodes.insert(listing.node.node());
    if (HasNodeMeta(call, listing.node)) visit_instance(listing.instance);
  });
  for (const std::string& name : reading.keys().Below(kNodePrefix)) {
    if (!IsLeaseKey(name) && reading.MayRead(kNodeRightsPrefix + Unescape(name))) nodes.insert(Unescape(name));
  }
  for (const std::string& name : nodes) {
    if (const Registration node = ReadNode(reading.keys(), name); HasNodeMeta(call, node)) visit_node(node);
  }
}

Needs NeedsToWalk() { return rest::NeedsToList({kPublicPrefix, kNodePrefix}); }

// Lists the instances of one service.
absl::Status BlockOnService(ApiCall& call, Json (*shape)(const Listing&, const std::string&), bool only_passing) {
  return call.Block(rest::NeedsToList(records::CatalogPrefixes(call.subject)),
                    [&call, shape, only_passing](Reading& reading) -> absl::StatusOr<HttpResponse> {
                      KEEL_ASSIGN_OR_RETURN(JsonList list, call.NewList(reading, shape(SampleListing(), "")));
                      ForEachListing(reading, call.subject, [&](const Listing& listing) {
                        if (only_passing && WorstCheck(listing.instance, listing.node).health() != consulpb::PASSING)
                          return;
                        if (HasTags(call, listing.instance) && HasNodeMeta(call, listing.node))
                          list.Add(shape(listing, call.options.datacenter));
                      });
                      return rest::JsonResponse(list.ToString());
                    });
}

// Lists the checks that `wanted` accepts, of the instances and nodes that `walk` visits.
absl::Status BlockOnChecks(ApiCall& call, Needs needs, JsonList::Kind kind,
                           void (*walk)(const ApiCall&, Reading&, Visit),
                           const std::function<bool(const Json&)>& wanted) {
  return call.Block(std::move(needs), [&call, kind, walk, wanted](Reading& reading) -> absl::StatusOr<HttpResponse> {
    KEEL_ASSIGN_OR_RETURN(JsonList list, call.NewList(reading, ChecksJson(SampleListing().node).front(), kind));
    walk(call, reading, [&](const Registration& owner) {
      for (const Json& check : ChecksJson(owner)) {
        if (wanted(check)) list.Add(check, check["CheckID"].get<std::string>());
      }
    });
    return rest::JsonResponse(list.ToString());
  });
}

void WalkAll(const ApiCall& call, Reading& reading, Visit visit) { WalkCatalog(call, reading, visit, visit); }

void WalkService(const ApiCall& call, Reading& reading, Visit visit) {
  ForEachListing(reading, call.subject, [&](const Listing& listing) {
    if (HasNodeMeta(call, listing.node)) visit(listing.instance);
  });
}

// Visits the caller's node and its instances. Those of other protocols are left out, because programs such as
// registrator remove from this list what they do not know.
void WalkOwnNode(const ApiCall& call, Reading& reading, Visit visit) {
  const auto visit_key = [&](const std::string& key) {
    const auto record = IsLeaseKey(key) ? std::nullopt : reading.keys().Load<Registration>(key);
    if (record.has_value() && record->eureka().empty() && reading.Authorize(NeedsOf(Access::kRead, *record)).ok())
      visit(*record);
  };
  visit_key(RegistrationKey(call.node, ""));
  reading.ForEachKey(InstancePrefix(call.node), visit_key);
}

Needs NeedsOfOwnNode(const ApiCall& call) {
  return rest::NeedsToList({InstancePrefix(call.node), RegistrationKey(call.node, "")});
}

}  // namespace

absl::Status ListServiceNames(ApiCall& call) {
  return call.Block(rest::NeedsToList({kPublicPrefix}), [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    const std::string expression = call.query.First("filter");
    KEEL_ASSIGN_OR_RETURN(const Filter filter, CompileFilter(expression, CatalogEntryJson(SampleListing(), "")));
    std::map<std::string, std::set<std::string>> tags;
    if (expression.empty() && !call.query.Has("node-meta")) tags["consul"];
    ForEachListing(reading, "", [&](const Listing& listing) {
      if (!HasNodeMeta(call, listing.node) ||
          (!expression.empty() && !filter(CatalogEntryJson(listing, call.options.datacenter))))
        return;
      std::set<std::string>& known = tags[listing.instance.service()];
      for (const std::string& tag : listing.instance.tags()) {
        if (known.insert(tag).second) reading.Reserve(sizeof(Json) + tag.size());
      }
    });
    return rest::JsonResponse(JsonText(tags));
  });
}

absl::Status ListInstances(ApiCall& call) { return BlockOnService(call, CatalogEntryJson, /*only_passing=*/false); }

absl::Status ListHealth(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const bool only_passing, call.Flag("passing"));
  return BlockOnService(call, HealthEntryJson, only_passing);
}

absl::Status ListServiceChecks(ApiCall& call) {
  return BlockOnChecks(call, rest::NeedsToList(records::CatalogPrefixes(call.subject)), JsonList::Kind::kArray,
                       WalkService, [](const Json&) { return true; });
}

absl::Status ListNodeChecks(ApiCall& call) {
  return BlockOnChecks(call, NeedsToWalk(), JsonList::Kind::kArray, WalkAll,
                       [&call](const Json& check) { return check["Node"] == call.subject; });
}

absl::Status ListChecksInState(ApiCall& call) {
  return BlockOnChecks(call, NeedsToWalk(), JsonList::Kind::kArray, WalkAll,
                       [&call](const Json& check) { return call.subject == "any" || check["Status"] == call.subject; });
}

absl::Status ListOwnChecks(ApiCall& call) {
  return BlockOnChecks(call, NeedsOfOwnNode(call), JsonList::Kind::kObject, WalkOwnNode,
                       [](const Json& check) { return check["CheckID"] != kSerfHealth; });
}

absl::Status ListNodes(ApiCall& call) {
  return call.Block(NeedsToWalk(), [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    KEEL_ASSIGN_OR_RETURN(JsonList list, call.NewList(reading, NodeJson(SampleListing().node, "")));
    WalkCatalog(
        call, reading, [&](const Registration& node) { list.Add(NodeJson(node, call.options.datacenter)); },
        [](const Registration&) {});
    return rest::JsonResponse(list.ToString());
  });
}

absl::Status GetNode(ApiCall& call) {
  return call.Block(NeedsToWalk(), [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    const auto kind =
        call.request.path.starts_with("/v1/catalog/node/") ? JsonList::Kind::kObject : JsonList::Kind::kArray;
    KEEL_ASSIGN_OR_RETURN(JsonList services, call.NewList(reading, ServiceJson(SampleListing().instance), kind));
    Json node;
    WalkAll(call, reading, [&](const Registration& record) {
      if (record.node() != call.subject) return;
      if (!record.id().empty()) return services.Add(ServiceJson(record), record.id());
      node = NodeJson(record, call.options.datacenter);
    });
    return rest::JsonResponse(
        node.is_null() ? "null"
                       : absl::StrCat(R"({"Node":)", JsonText(node), R"(,"Services":)", services.ToString(), "}"));
  });
}

absl::Status ListOwnServices(ApiCall& call) {
  return call.Block(NeedsOfOwnNode(call), [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    KEEL_ASSIGN_OR_RETURN(JsonList list,
                          call.NewList(reading, ServiceJson(SampleListing().instance), JsonList::Kind::kObject));
    WalkOwnNode(call, reading, [&list](const Registration& record) {
      if (!record.id().empty()) list.Add(ServiceJson(record), record.id());
    });
    return rest::JsonResponse(list.ToString());
  });
}

absl::Status GetOwnService(ApiCall& call) {
  return call.Block(NeedsOfOwnNode(call), [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    const auto instance = reading.keys().Load<Registration>(RegistrationKey(call.node, call.subject));
    if (!instance.has_value()) return Text(404, "unknown service ID: " + call.subject);
    KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOf(Access::kRead, *instance)));
    return rest::JsonResponse(JsonText(ServiceJson(*instance)));
  });
}

}  // namespace keel::server::consul
