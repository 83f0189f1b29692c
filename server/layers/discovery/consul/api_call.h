#pragma once

#include <string>
#include "server/frontend/rest/blocking_query.h"
#include "server/layers/discovery/catalog_call.h"
#include "server/layers/discovery/consul/api.h"
#include "server/layers/discovery/consul/filter.h"

namespace keel::server::consul {

// Builds an answer that is a JSON array or object, from the entries that pass the request's filter.
class JsonList {
 public:
  enum class Kind { kArray, kObject };

  JsonList(rest::Reading* reading, Filter filter, Kind kind)
      : reading_(*reading), filter_(std::move(filter)), kind_(kind) {}

  // `name` is the entry's key in an object.
  void Add(const rest::Json& entry, const std::string& name = "");
  bool empty() const { return text_.empty(); }
  std::string ToString() const { return kind_ == Kind::kArray ? "[" + text_ + "]" : "{" + text_ + "}"; }

 private:
  rest::Reading& reading_;
  const Filter filter_;
  const Kind kind_;
  std::string text_;
};

// A call with the parameters that all routes of Consul's API have.
class ApiCall : public CatalogCall {
 public:
  ApiCall(const ApiOptions* given, rest::Backend* of, HttpRequest asked, HttpDone done);

  // Starts a blocking query. Its answer may depend on the node only below /v1/agent/, or through a variant.
  absl::Status Block(Needs needs, rest::BlockingQuery::Render render) {
    return Block({.needs = std::move(needs), .render = std::move(render)});
  }
  absl::Status Block(rest::BlockingQuery blocking);
  // `sample` is as for CompileFilter().
  absl::StatusOr<JsonList> NewList(rest::Reading& reading, const rest::Json& sample,
                                   JsonList::Kind kind = JsonList::Kind::kArray) const;
  Consistency consistency() const {
    // Consul caches only these routes.
    const bool is_cached =
        query.Has("cached") && !query.Has("consistent") &&
        (request.path.starts_with("/v1/catalog/service") || request.path.starts_with("/v1/health/service/"));
    return query.Has("stale") || is_cached ? Consistency::kSerializable : Consistency::kLinearizable;
  }
  void AddReadHeaders(int64_t index, HttpResponse* response) const;
  // Returns whether a parameter is there, with no value or a true one.
  absl::StatusOr<bool> Flag(const char* name) const;

  const ApiOptions& options;
  const std::string address;  // As AddressOfCaller() gives it.
  const bool is_agent;
  // The name that the caller's agent gives, or else `address`. Only session/create and agent/ have verified it.
  const std::string node;
  std::string subject;  // The path behind its route: a key, a name or an id.
};

// These are the handlers of the routes, by file. A handler either starts the call's steps, or returns an error.

// kv_routes.cc
absl::Status GetKey(ApiCall& call);
absl::Status PutKey(ApiCall& call);
absl::Status DeleteKey(ApiCall& call);
absl::Status RunTxn(ApiCall& call);
// session_routes.cc
absl::Status OpenSession(ApiCall& call);
absl::Status RenewSession(ApiCall& call);
absl::Status DestroySession(ApiCall& call);
absl::Status GetSession(ApiCall& call);
absl::Status ListSessions(ApiCall& call);
// registration_routes.cc
absl::Status RegisterService(ApiCall& call);
absl::Status DeregisterService(ApiCall& call);
absl::Status RegisterCheck(ApiCall& call);
absl::Status DeregisterCheck(ApiCall& call);
absl::Status FeedCheck(ApiCall& call, consulpb::Health health, const std::string& output);
absl::Status UpdateCheck(ApiCall& call);
absl::Status SetMaintenance(ApiCall& call);
absl::Status RegisterInCatalog(ApiCall& call);
absl::Status DeregisterFromCatalog(ApiCall& call);
// catalog_routes.cc
absl::Status ListServiceNames(ApiCall& call);
absl::Status ListInstances(ApiCall& call);
absl::Status ListHealth(ApiCall& call);
absl::Status ListServiceChecks(ApiCall& call);
absl::Status ListNodeChecks(ApiCall& call);
absl::Status ListChecksInState(ApiCall& call);
absl::Status ListNodes(ApiCall& call);
absl::Status GetNode(ApiCall& call);
// own_node_routes.cc
Needs NeedsOfNode(const std::string& node);
absl::Status GetOwnHealth(ApiCall& call);
absl::Status ListOwnServices(ApiCall& call);
absl::Status ListOwnChecks(ApiCall& call);
absl::Status GetOwnService(ApiCall& call);
// agent_routes.cc
void VerifyAgent(ApiCall& call, std::function<void()> then);
absl::Status JoinAgent(ApiCall& call);
absl::Status RenewAgent(ApiCall& call);
absl::Status GetAgentState(ApiCall& call);
absl::Status ReportAgentCheck(ApiCall& call);
// cluster_routes.cc
absl::Status GetLeader(ApiCall& call);
absl::Status ListPeers(ApiCall& call);
absl::Status ListDatacenters(ApiCall& call);
absl::Status GetSelf(ApiCall& call);
HttpResponse SelfDuringOutage(const ApiCall& call, const consulpb::Registration& node);
absl::Status GetRaftConfiguration(ApiCall& call);

}  // namespace keel::server::consul
