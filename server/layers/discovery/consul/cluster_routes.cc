// The routes that describe the cluster.

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "base/version.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/consul/api_call.h"
#include "server/layers/discovery/consul/shapes.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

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

// Consul gives each figure as a string.
Json SelfStats(const ApiCall& call) {
  const Json leaders = AddressesOf("Leader", call);
  const size_t voters = AddressesOf("Voter", call).size();
  Json stats;
  stats["build"] = Json::object_t{{"version", kConsulVersion}, {"revision", "keel-" + std::string(kVersion)}};
  stats["consul"] =
      Json::object_t{{"acl", call.backend.store.facts().rights_revision().has_value() ? "enabled" : "disabled"},
                     {"known_servers", absl::StrCat(voters)},
                     {"leader_addr", leaders.empty() ? Json("") : leaders.front()},
                     {"server", "false"}};
  stats["raft"] = Json::object_t{{"applied_index", absl::StrCat(call.backend.store.facts().applied().index)},
                                 {"num_peers", absl::StrCat(voters - 1)}};
  return stats;
}

Json SelfJson(const ApiCall& call, const consulpb::Registration& node) {
  const std::string& datacenter = call.options.datacenter;
  Json self;
  self["Config"] = Json::object_t{{"Datacenter", datacenter},   {"NodeName", call.node},
                                  {"NodeID", node.node_uuid()}, {"Server", false},
                                  {"Version", kConsulVersion},  {"Revision", "keel-" + std::string(kVersion)}};
  self["Member"] = Json::object_t{
      {"Name", call.node}, {"Addr", HostOf(node, node)}, {"Status", 1}, {"Tags", Json::object_t{{"dc", datacenter}}}};
  self["Meta"] = NodeJson(node, datacenter)["Meta"];
  self["Stats"] = SelfStats(call);
  self["DebugConfig"] = self["Coord"] = Json::object();
  return self;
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
  const auto self = std::make_shared<std::string>();
  const auto look = [&call, self](rest::Reading& reading) {
    consulpb::Registration node = ReadNode(reading.keys(), call.node);
    if (!reading.MayRead(kNodeRightsPrefix + call.node)) node.clear_meta();
    *self = JsonText(SelfJson(call, node));
    return absl::OkStatus();
  };
  call.Read({.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead}, Consistency::kSerializable, look,
            [&call, self] { call.Respond(rest::JsonResponse(*self)); });
  return absl::OkStatus();
}

HttpResponse SelfDuringOutage(const ApiCall& call, const consulpb::Registration& node) {
  Json self = SelfJson(call, node);
  self["Stats"].erase("raft");
  self["Stats"]["consul"].erase("leader_addr");
  self["Stats"]["consul"]["known_servers"] = "0";
  return rest::JsonResponse(JsonText(self));
}

absl::Status GetRaftConfiguration(ApiCall& call) {
  return AnswerTo(Needs::Who::kAnyUser, call, Json::object_t{{"Servers", Servers(call)}, {"Index", 0}});
}

}  // namespace keel::server::consul
