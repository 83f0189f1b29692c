// The routes that describe the cluster.

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "base/version.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/consul/api_call.h"

namespace keel::server::consul {
namespace {

using rest::Json;

// The version of Consul whose answers Keel is compared with.
constexpr char kConsulVersion[] = "1.7.3";

absl::Status AnswerTo(Needs::Who who, ApiCall& call, const Json& answer) {
  HttpResponse response = rest::JsonResponse(JsonText(answer));
  // The store audits a request that needs no user as a login, so it does not get those.
  if (who == Needs::Who::kAnybody) {
    call.Respond(std::move(response));
  } else {
    call.Read(
        {.who = who, .kind = Needs::Kind::kRead}, Consistency::kSerializable,
        [](rest::Reading&) { return absl::OkStatus(); }, [&call, response] { call.Respond(response); });
  }
  return absl::OkStatus();
}

Json Servers(const ApiCall& call) {
  const Store& store = call.backend.store;
  Json servers = Json::array();
  for (const storage::MemberRecord& member : store.facts().members()) {
    const absl::StatusOr<Url> url = ParseUrl(member.peer_urls.empty() ? "" : member.peer_urls.front());
    servers.push_back(Json::object_t{{"ID", absl::StrCat(absl::Hex(member.id))},
                                     {"Node", member.name},
                                     {"Address", url.ok() ? url->Target() : ""},
                                     {"Leader", member.id == store.leader()},
                                     {"ProtocolVersion", "3"},
                                     {"Voter", member.votes()}});
  }
  return servers;
}

Json AddressesOf(const char* role, const ApiCall& call) {
  Json addresses = Json::array();
  for (const Json& server : Servers(call)) {
    if (server[role] == true) addresses.push_back(server["Address"]);
  }
  return addresses;
}

}  // namespace

// Clients ask for the leader, the peers and the datacenters without a token.
absl::Status GetLeader(ApiCall& call) {
  const Json leaders = AddressesOf("Leader", call);
  return AnswerTo(Needs::Who::kAnybody, call, leaders.empty() ? Json("") : leaders.front());
}

absl::Status ListPeers(ApiCall& call) { return AnswerTo(Needs::Who::kAnybody, call, AddressesOf("Voter", call)); }

absl::Status ListDatacenters(ApiCall& call) {
  return AnswerTo(Needs::Who::kAnybody, call, Json::array({call.options.datacenter}));
}

absl::Status GetSelf(ApiCall& call) {
  Json self;
  self["Config"] = Json::object_t{{"Datacenter", call.options.datacenter},
                                  {"NodeName", call.node},
                                  {"Server", false},
                                  {"Version", kConsulVersion},
                                  {"Revision", "keel-" + std::string(kVersion)}};
  self["Member"] = Json::object_t{{"Name", call.node},
                                  {"Addr", call.node},
                                  {"Status", 1},
                                  {"Tags", Json::object_t{{"dc", call.options.datacenter}}}};
  self["DebugConfig"] = self["Meta"] = Json::object();
  return AnswerTo(Needs::Who::kAnyUser, call, self);
}

absl::Status GetRaftConfiguration(ApiCall& call) {
  return AnswerTo(Needs::Who::kAnyUser, call, Json::object_t{{"Servers", Servers(call)}, {"Index", 0}});
}

}  // namespace keel::server::consul
