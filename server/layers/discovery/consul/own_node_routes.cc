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

constexpr int kHttpStatusOfHealth[] = {200, 429, 503};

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
  return {.needs = call.is_agent ? NeedsOfOwnNode(call) : rest::NeedsToList({kRegistrationPrefix}),
          .render = std::move(render)};
}

absl::StatusOr<HttpResponse> RenderOwnHealth(const ApiCall& call, bool is_text, Reading& reading) {
  Json entries = Json::array();
  consulpb::Health health = consulpb::PASSING;
  std::string status = "passing";
  const auto add = [&](const Registration& instance) {
    const Registration node = ReadNode(reading.keys(), instance.node());
    const consulpb::Health own = WorstCheck(instance, node).health();
    Json entry = Json::object_t{
        {"AggregatedStatus", HealthName(own)}, {"Service", AgentServiceJson(instance)}, {"Checks", Json::array()}};
    for (const Registration* owner : {&instance, &node}) {
      for (const Json& check : ChecksJson(*owner)) {
        if (check["CheckID"] != kSerfHealth) entry["Checks"].push_back(check);
        if (check["Type"] == "maintenance") entry["AggregatedStatus"] = "maintenance";
      }
    }
    if (own > health) status = entry["AggregatedStatus"].get<std::string>();
    health = std::max(health, own);
    reading.Reserve(JsonText(entry).size());
    entries.push_back(std::move(entry));
  };
  const bool is_by_id = call.request.path.starts_with("/v1/agent/health/service/id/");
  if (is_by_id) {
    KEEL_ASSIGN_OR_RETURN(const auto instance, LoadSubject(call, reading));
    if (instance.has_value()) add(*instance);
  } else {
    WalkOwnNode(call, reading, [&](const Registration& record) {
      if (absl::EqualsIgnoreCase(record.service(), call.subject)) add(record);
    });
  }
  if (entries.empty()) {
    if (is_text) return Text(404, (is_by_id ? "ServiceId " : "ServiceName ") + call.subject + " not found");
    return rest::JsonResponse(is_by_id ? R"({"AggregatedStatus":"critical","Service":null,"Checks":null})" : "[]", 404);
  }
  const int code = kHttpStatusOfHealth[std::min(health, consulpb::CRITICAL)];
  return is_text ? Text(code, status) : rest::JsonResponse(JsonText(is_by_id ? entries.front() : entries), code);
}

}  // namespace

Needs NeedsOfOwnNode(const ApiCall& call) {
  return rest::NeedsToList({InstancePrefix(call.node), RegistrationKey(call.node, "")});
}

absl::Status ListOwnChecks(ApiCall& call) {
  return call.Block(NeedsOfOwnNode(call), [&call](Reading& reading) -> absl::StatusOr<HttpResponse> {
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
  const bool is_text =
      call.query.First("format") == "text" || HeaderOf(call.request, "Accept").starts_with("text/plain");
  rest::BlockingQuery query = QueryAboutSubject(call, std::bind_front(RenderOwnHealth, std::cref(call), is_text));
  query.variant = [is_text](Reading&) { return is_text ? " text" : ""; };
  return call.Block(std::move(query));
}

}  // namespace keel::server::consul
