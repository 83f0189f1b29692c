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
#include "server/layers/discovery/model/identity.h"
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

// Visits the stored nodes that the caller has the right to.
void ForEachNode(Reading& reading, Visit visit) {
  for (const std::string& name : reading.keys().Below(kNodePrefix)) {
    if (!IsLeaseKey(name) && reading.MayRead(kNodeRightsPrefix + Unescape(name)))
      visit(ReadNode(reading.keys(), Unescape(name)));
  }
}

bool CoversServers(const std::string& service) {
  return service.empty() || absl::EqualsIgnoreCase(service, kServersService);
}

// Does as ForEachListing(), with the members. A member whose host has an agent is on that agent's node.
void ForEachEntry(const ApiCall& call, Reading& reading, const std::string& service,
                  absl::FunctionRef<void(const Listing&)> visit) {
  if (CoversServers(service) && reading.MayRead(records::CatalogPrefix(kServersService))) {
    std::vector<Listing> servers = call.options.servers();
    ForEachNode(reading, [&servers](const Registration& node) {
      for (Listing& server : servers) {
        if (server.node.node() != (node.agent().empty() ? node.node() : node.address())) continue;
        server.node = node;
        server.instance.set_node(node.node());
      }
    });
    for (const Listing& server : servers) visit(server);
  }
  ForEachListing(reading, service, visit);
}

// A program that has no agent looks its own node up, also before it has registered anything.
bool ShowsCallersNode(const ApiCall& call) {
  return !call.is_agent && !call.address.empty() &&
         (call.request.path == "/v1/catalog/nodes" || call.subject == call.address);
}

// A caller sees the nodes that it has the right to, and those of the instances that it sees.
void WalkCatalog(const ApiCall& call, Reading& reading, Visit visit_node, Visit visit_instance) {
  std::map<std::string, Registration> nodes;
  if (ShowsCallersNode(call)) nodes[call.address].set_node(call.address);
  ForEachEntry(call, reading, "", [&](const Listing& listing) {
    // A record that a client has written itself may name any host, so its listing has only the node's name.
    if (Registration& known = nodes[listing.node.node()]; known.create_index() == 0) known = listing.node;
    if (HasNodeMeta(call, listing.node)) visit_instance(listing.instance);
  });
  ForEachNode(reading, [&nodes](const Registration& node) { nodes[node.node()] = node; });
  for (const auto& [name, node] : nodes) {
    if (HasNodeMeta(call, node)) visit_node(node);
  }
}

void WalkAll(const ApiCall& call, Reading& reading, Visit visit) { WalkCatalog(call, reading, visit, visit); }

// Starts a query about one service or, for an empty name, about all services and nodes.
absl::Status BlockOnCatalog(ApiCall& call, const std::string& service, rest::BlockingQuery::Render render) {
  rest::BlockingQuery query{.render = std::move(render)};
  FollowService(service, &query);
  if (CoversServers(service)) {
    query.further_prefixes.emplace_back(kNodePrefix);
    query.variant = [&call](Reading&) {
      std::string unstored = ShowsCallersNode(call) ? call.address : "";
      for (const Listing& server : call.options.servers()) unstored += server.instance.SerializeAsString();
      return unstored;
    };
  }
  return call.Block(std::move(query));
}

// Lists the instances of one service.
absl::Status BlockOnService(ApiCall& call, Json (*shape)(const Listing&, const std::string&), bool only_passing) {
  const auto render = [&call, shape, only_passing](Reading& reading) -> absl::StatusOr<HttpResponse> {
    const Json sample = call.query.Has("filter") ? shape(SampleListing(), "") : Json();
    KEEL_ASSIGN_OR_RETURN(JsonList list, call.NewList(reading, sample));
    ForEachEntry(call, reading, call.subject, [&](const Listing& listing) {
      if (only_passing && WorstCheck(listing.instance, listing.node).health() != consulpb::PASSING) return;
      if (HasTags(call, listing.instance) && HasNodeMeta(call, listing.node))
        list.Add(shape(listing, call.options.datacenter));
    });
    return rest::JsonResponse(list.ToString());
  };
  return BlockOnCatalog(call, call.subject, render);
}

// Lists the checks that `wanted` accepts, of one service or of all instances and nodes.
absl::Status BlockOnChecks(ApiCall& call, const std::string& service, const std::function<bool(const Json&)>& wanted) {
  return BlockOnCatalog(call, service, [&call, service, wanted](Reading& reading) -> absl::StatusOr<HttpResponse> {
    KEEL_ASSIGN_OR_RETURN(JsonList list, call.NewList(reading, ChecksJson(SampleListing().node).front()));
    const auto add = [&](const Registration& owner) {
      for (const Json& check : ChecksJson(owner)) {
        if (wanted(check)) list.Add(check);
      }
    };
    if (service.empty()) {
      WalkAll(call, reading, add);
    } else {
      ForEachEntry(call, reading, service, [&](const Listing& listing) {
        if (HasNodeMeta(call, listing.node)) add(listing.instance);
      });
    }
    return rest::JsonResponse(list.ToString());
  });
}

}  // namespace

absl::Status ListServiceNames(ApiCall& call) {
  return BlockOnCatalog(call, "", [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    const std::string expression = call.query.First("filter");
    KEEL_ASSIGN_OR_RETURN(const Filter filter, CompileFilter(expression, CatalogEntryJson(SampleListing(), "")));
    std::map<std::string, std::set<std::string>> tags;
    ForEachEntry(call, reading, "", [&](const Listing& listing) {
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
  return BlockOnChecks(call, call.subject, [](const Json&) { return true; });
}

absl::Status ListNodeChecks(ApiCall& call) {
  return BlockOnChecks(call, "", [&call](const Json& check) {
    return absl::EqualsIgnoreCase(check["Node"].get<std::string>(), call.subject);
  });
}

absl::Status ListChecksInState(ApiCall& call) {
  return BlockOnChecks(call, "",
                       [&call](const Json& check) { return call.subject == "any" || check["Status"] == call.subject; });
}

absl::Status ListNodes(ApiCall& call) {
  return BlockOnCatalog(call, "", [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    KEEL_ASSIGN_OR_RETURN(JsonList list, call.NewList(reading, NodeJson(SampleListing().node, "")));
    WalkCatalog(
        call, reading, [&](const Registration& node) { list.Add(NodeJson(node, call.options.datacenter)); },
        [](const Registration&) {});
    return rest::JsonResponse(list.ToString());
  });
}

absl::Status GetNode(ApiCall& call) {
  return BlockOnCatalog(call, "", [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    const auto kind =
        call.request.path.starts_with("/v1/catalog/node/") ? JsonList::Kind::kObject : JsonList::Kind::kArray;
    KEEL_ASSIGN_OR_RETURN(JsonList services, call.NewList(reading, ServiceJson(SampleListing().instance), kind));
    Json node;
    std::set<std::string> with_id;
    const auto collect = [&](const std::string& name) {
      WalkAll(call, reading, [&](const Registration& record) {
        if (AbbreviatesNodeId(call.subject, record.node_uuid())) with_id.insert(record.node());
        if (!absl::EqualsIgnoreCase(record.node(), name)) return;
        if (!record.id().empty()) return services.Add(ServiceJson(record), record.id());
        node = NodeJson(record, call.options.datacenter);
      });
    };
    collect(call.subject);
    if (node.is_null() && with_id.size() == 1) collect(*with_id.begin());
    return rest::JsonResponse(
        node.is_null() && kind == JsonList::Kind::kObject
            ? "null"
            : absl::StrCat(R"({"Node":)", JsonText(node), R"(,"Services":)", services.ToString(), "}"));
  });
}

}  // namespace keel::server::consul
