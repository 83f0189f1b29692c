// The routes below /v1/agent/ that read the instances and checks of the caller's node.

#include "absl/strings/match.h"
#include "base/status_macros.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/consul/api_call.h"
#include "server/layers/discovery/consul/locate.h"
#include "server/layers/discovery/consul/shapes.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

using consulpb::Registration;
using rest::Json;
using rest::Reading;

// Visits the caller's node and its instances. Those of other protocols are left out, because programs such as
// registrator remove from this list what they do not know.
void WalkOwnNode(const ApiCall& call, Reading& reading, absl::FunctionRef<void(const Registration&)> visit) {
  const auto visit_key = [&](const std::string& key) {
    const auto record = IsLeaseKey(key) ? std::nullopt : reading.keys().Load<Registration>(key);
    if (record.has_value() && record->eureka().empty() && reading.Authorize(NeedsOf(Access::kRead, *record)).ok())
      visit(*record);
  };
  visit_key(RegistrationKey(call.node, ""));
  reading.ForEachKey(InstancePrefix(call.node), visit_key);
}

absl::StatusOr<std::optional<Registration>> LoadSubject(const ApiCall& call, Reading& reading) {
  const std::string node = NodeOfInstance(call, reading, call.subject, Effect::kHarmless).value_or(call.node);
  auto instance = reading.keys().Load<Registration>(RegistrationKey(node, call.subject));
  if (instance.has_value()) KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOf(Access::kRead, *instance)));
  return instance;
}

// Without an agent, the instance may be on any node.
rest::BlockingQuery QueryAboutSubject(const ApiCall& call, rest::BlockingQuery::Render render) {
  return {.needs = call.is_agent ? NeedsOfNode(call.node) : rest::NeedsToList({kRegistrationPrefix}),
          .render = std::move(render)};
}

absl::StatusOr<HttpResponse> RenderOwnHealth(const ApiCall& call, Reading& reading) {
  std::vector<Listing> listings;
  const auto add = [&](const Registration& instance) {
    listings.push_back({instance, ReadNode(reading.keys(), instance.node())});
    reading.Reserve(JsonText(HealthEntryJson(listings.back(), "")).size());
  };
  if (call.request.path.starts_with(kHealthByIdPath)) {
    KEEL_ASSIGN_OR_RETURN(const auto instance, LoadSubject(call, reading));
    if (instance.has_value()) add(*instance);
  } else {
    WalkOwnNode(call, reading, [&](const Registration& record) {
      if (absl::EqualsIgnoreCase(record.service(), call.subject)) add(record);
    });
  }
  return OwnHealthAnswer(call.request, call.subject, listings);
}

}  // namespace

Needs NeedsOfNode(const std::string& node) {
  return rest::NeedsToList({InstancePrefix(node), RegistrationKey(node, "")});
}

absl::Status ListOwnChecks(ApiCall& call) {
  return call.Block(NeedsOfNode(call.node), [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    KEEL_ASSIGN_OR_RETURN(JsonList list,
                          call.NewList(reading, ChecksJson(SampleListing().node).front(), JsonList::Kind::kObject));
    WalkOwnNode(call, reading, [&list](const Registration& record) {
      for (const Json& check : ChecksJson(record)) {
        if (check["CheckID"] != kSerfHealth) list.Add(check, check["CheckID"].get<std::string>());
      }
    });
    return rest::JsonResponse(list.ToString());
  });
}

absl::Status ListOwnServices(ApiCall& call) {
  return call.Block(NeedsOfNode(call.node), [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    KEEL_ASSIGN_OR_RETURN(JsonList list,
                          call.NewList(reading, ServiceJson(SampleListing().instance), JsonList::Kind::kObject));
    WalkOwnNode(call, reading, [&list](const Registration& record) {
      if (!record.id().empty()) list.Add(ServiceJson(record), record.id());
    });
    return rest::JsonResponse(list.ToString());
  });
}

absl::Status GetOwnService(ApiCall& call) {
  rest::BlockingQuery query = QueryAboutSubject(call, [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
    KEEL_ASSIGN_OR_RETURN(const auto instance, LoadSubject(call, reading));
    if (!instance.has_value()) return Text(404, "unknown service ID: " + call.subject);
    const Json json = HashedServiceJson(*instance);
    HttpResponse response = rest::JsonResponse(JsonText(json));
    response.headers.emplace_back(kHashHeader, json["ContentHash"].get<std::string>());
    return response;
  });
  if (const HttpHeaders::value_type known(kHashHeader, call.query.First("hash")); !known.second.empty()) {
    query.is_known = [known](const HttpResponse& response) { return std::ranges::count(response.headers, known) > 0; };
    query.repeats_known = true;
  }
  return call.Block(std::move(query));
}

absl::Status GetOwnHealth(ApiCall& call) {
  const bool is_text = WantsHealthAsText(call.request);
  rest::BlockingQuery query = QueryAboutSubject(call, std::bind_front(RenderOwnHealth, std::cref(call)));
  query.variant = [is_text](Reading&) { return is_text ? " text" : ""; };
  return call.Block(std::move(query));
}

}  // namespace keel::server::consul
