// The routes of `keelctl agent` (agent_protocol.h).

#include <utility>
#include "absl/algorithm/container.h"
#include "base/sha256.h"
#include "base/status_macros.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/consul/api_call.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/consul/locate.h"
#include "server/layers/discovery/model/identity.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/store/undone.h"
#include "server/transport/http/http_text.h"

namespace keel::server::consul {
namespace {

constexpr char kAliveOutput[] = "Agent alive and reachable";

std::string DigestOfSecret(const ApiCall& call) {
  Sha256 hash;
  hash.Update(HeaderOf(call.request, kSecretHeader));
  return hash.Finish();
}

consulpb::Check BriefOf(const consulpb::Check& check) {
  consulpb::Check brief;
  brief.set_id(check.id());
  brief.set_file(check.file());
  brief.set_origin(check.origin());
  brief.set_kind(check.kind());
  brief.set_period_ms(check.period_ms());
  brief.set_health(check.health());
  brief.set_remove_after_ms(check.remove_after_ms());
  return brief;
}

// Such an instance has no origin if it is older than its node's agent.
bool IsFromCatalog(const consulpb::Registration& instance) {
  return instance.origin().empty() && !AwaitsItsProgram(instance) &&
         absl::c_all_of(instance.checks(),
                        [](const consulpb::Check& check) { return check.kind() < consulpb::Check::TTL; });
}

consulpb::Registration IdsAndHealthOf(const consulpb::Registration& instance) {
  consulpb::Registration shown;
  shown.set_id(instance.id());
  shown.set_file(instance.file());
  shown.set_origin(IsFromCatalog(instance) ? kCatalogOrigin : instance.origin());
  if (!shown.origin().empty()) {
    shown.set_address(instance.address());
    shown.set_port(instance.port());
  }
  for (const consulpb::Check& check : instance.checks()) *shown.add_checks() = BriefOf(check);
  return shown;
}

}  // namespace

void VerifyAgent(ApiCall& call, std::function<void()> then) {
  const auto look = [&call](rest::Reading& reading) {
    if (ReadNode(reading.keys(), call.node).agent() == DigestOfSecret(call)) return absl::OkStatus();
    return absl::FailedPreconditionError(kUnknownAgentText);
  };
  call.caller.is_renewal = true;  // The request may be one, and must then wait for no list.
  call.Read(rest::NeedsToList({}), Consistency::kSerializable, look, [&call, then = std::move(then)] {
    call.caller.is_renewal = false;
    then();
  });
}

absl::Status JoinAgent(ApiCall& call) {
  KEEL_ASSIGN_OR_RETURN(const rest::Json body, rest::ParseJson(call.request.body));
  KEEL_ASSIGN_OR_RETURN(consulpb::Request request, ParseCatalogRegistration(body));
  consulpb::Add& add = *request.mutable_add();
  if (add.registrations_size() != 1 || !add.registrations(0).id().empty() || !add.checks().empty())
    return absl::InvalidArgumentError("an agent joins with nothing but its node");
  absl::Status error;
  const rest::JsonFields fields(body, &error);
  add.set_restarts_agent(fields.Flag("Restarts"));
  add.set_keeps_health(true);
  add.mutable_registrations(0)->set_agent(DigestOfSecret(call));
  consulpb::Check& lease = *add.add_checks();
  lease.set_id(kSerfHealth);
  lease.set_name("Serf Health Status");
  lease.set_output(kAliveOutput);
  lease.set_kind(consulpb::Check::TTL);
  lease.set_period_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(fields.Duration("TTL"))));
  lease.set_remove_after_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(kDeadNodeKept)));
  KEEL_RETURN_IF_ERROR(error);
  const HttpResponse self = SelfDuringOutage(call, add.registrations(0));
  call.ReadThenChange(request, self, [&call](rest::Reading& reading, consulpb::Request* sent) -> absl::Status {
    const std::string& name = sent->add().node();
    const std::string stored = StoredNodeName(reading, name);
    sent->mutable_add()->set_inherits_from(NodeToInherit(reading, sent->add()));
    // A rollback may have brought back the record of this agent's predecessor.
    if (std::cmp_less_equal(ReadNode(reading.keys(), name).modify_index(), UndoneAt(call.backend.store, 0)))
      sent->mutable_add()->set_restarts_agent(true);
    if (stored == name) return absl::OkStatus();
    KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOfKey(Access::kWrite, kNodeRightsPrefix + name)));
    return absl::FailedPreconditionError(
        kNodeTakenText + stored + ", and names ignore case; spell --node so if this is that host, or choose another");
  });
  return absl::OkStatus();
}

absl::Status RenewAgent(ApiCall& call) {
  call.Heartbeat([&call](rest::Reading& reading, consulpb::Report* report) {
    const std::optional<consulpb::Registration> node = OwnerOfCheck(reading.keys(), call.node, kSerfHealth);
    if (!node.has_value()) return absl::FailedPreconditionError(kUnknownAgentText);
    if (!call.query.Has("revive")) {
      // The status 500 would make the agent move to another member.
      if (FindCheck(*node, kSerfHealth)->health() != consulpb::PASSING)
        return absl::InvalidArgumentError(kFailedNodeText);
      report->set_kind(consulpb::Report::RENEWAL);  // The node may still fail before this report is applied.
    }
    report->set_node(call.node);
    report->set_check(kSerfHealth);
    report->set_output(kAliveOutput);
    return absl::OkStatus();
  });
  return absl::OkStatus();
}

absl::Status GetAgentState(ApiCall& call) {
  const std::string node = call.query.Has("ids") && call.query.Has("node") ? call.query.All("node").front() : call.node;
  return call.Block(NeedsOfNode(node), [&call, node](rest::Reading& reading) -> absl::StatusOr<HttpResponse> {
    consulpb::NodeState state;
    *state.add_records() = ReadNode(reading.keys(), node);
    KEEL_RETURN_IF_ERROR(reading.Authorize(NeedsOf(Access::kWrite, state.records(0))));
    if (call.query.Has("node") && state.records(0).agent().empty()) return Text(404, "no agent has this node");
    state.set_rollback_revision(UndoneAt(call.backend.store, 0));
    reading.ForEachKey(InstancePrefix(node), [&](const std::string& key) {
      const auto instance = IsLeaseKey(key) ? std::nullopt : reading.keys().Load<consulpb::Registration>(key);
      if (!instance.has_value()) return;
      if (call.query.Has("ids")) {
        reading.Reserve((*state.add_records() = IdsAndHealthOf(*instance)).ByteSizeLong());
        return;
      }
      // The agent may have no right to the service, so it gets only the definitions that have passed through it.
      consulpb::Registration shown;
      for (const consulpb::Check& check : instance->checks()) {
        if (check.probe().runs_on_agent() || !check.file().empty()) *shown.add_checks() = check;
        if (check.kind() == consulpb::Check::MAINTENANCE) *shown.add_checks() = BriefOf(check);
      }
      if (shown.checks().empty() && instance->file().empty()) return;
      shown.set_id(instance->id());
      shown.set_file(instance->file());
      reading.Reserve(shown.ByteSizeLong());
      *state.add_records() = std::move(shown);
    });
    return HttpResponse{.headers = {{"Content-Type", "application/x-protobuf"}}, .body = state.SerializeAsString()};
  });
}

absl::Status ReportAgentCheck(ApiCall& call) {
  consulpb::Report given;
  if (!given.ParseFromString(call.request.body) || !consulpb::Health_IsValid(given.health()))
    return absl::InvalidArgumentError("the report is malformed");
  consulpb::Request request;
  consulpb::Report& report = *request.mutable_report();
  report.set_kind(consulpb::Report::RESULT);
  report.set_is_from_agent(true);
  report.set_node(call.node);
  report.set_check(given.check());
  report.set_health(given.health());
  report.set_output(given.output().substr(0, kCheckOutputBytesMax));
  report.set_modify_index(given.modify_index());
  call.Change(request, HttpResponse());
  return absl::OkStatus();
}

}  // namespace keel::server::consul
