#include "tools/keelctl/agent/former_nodes.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"
#include "tools/keelctl/agent/node_lease.h"

namespace keel::ctl::agent {
namespace {

// The node comes first in the answer.
absl::StatusOr<consulpb::NodeState> AskAboutNode(MemberLink& link, const std::string& name) {
  const server::HttpResponse answer = link.Ask({.method = "GET",
                                                .path = absl::StrCat(server::consul::kAgentRoutes, "state"),
                                                .query = "ids=1&node=" + server::consul::EncodePath(name)},
                                               kRenewalPatience);
  consulpb::NodeState state;
  if (answer.status == 200 && state.ParseFromString(answer.body) && !state.records().empty()) return state;
  if (answer.status == 404) return absl::NotFoundError(answer.body);
  return answer.status == 403 ? absl::PermissionDeniedError(answer.body) : absl::UnavailableError(answer.body);
}

bool HasFailed(const consulpb::Registration& node) {
  const consulpb::Check* const lease = server::consul::FindCheck(node, server::consul::kSerfHealth);
  return lease != nullptr && lease->health() == consulpb::CRITICAL;
}

}  // namespace

FormerNodes::FormerNodes(const Options* options, std::set<std::string> names, MemberLink* link, Registrar* registrar,
                         Say say)
    : options_(*options), names_(std::move(names)), link_(*link), registrar_(*registrar), say_(std::move(say)) {
  if (!names_.empty()) job_.Start();
}

absl::Duration FormerNodes::Step() {
  const absl::Time now = Clock::Real().Now();
  if (const int64_t listed = registrar_.ListedRollback(); std::exchange(rollback_revision_, listed) != listed) {
    undecided_ = names_;
    started_at_ = now;
  }
  std::erase_if(undecided_, [this](const std::string& name) { return Retire(name); });
  return std::clamp((now - started_at_) / 10, absl::Seconds(1), absl::Seconds(30));
}

bool FormerNodes::Retire(const std::string& name) {
  const auto say_that_it = [&](const std::string& why) {
    say_(absl::StrCat("this --data-dir has stood for the node ", name, ", which ", why,
                      "; if that was this host, catalog/deregister removes it"));
    return true;
  };
  const absl::StatusOr<consulpb::NodeState> own = AskAboutNode(link_, options_.node);
  if (!own.ok() || HasFailed(own->records(0))) return false;
  const absl::StatusOr<consulpb::NodeState> former = AskAboutNode(link_, name);
  if (absl::IsNotFound(former.status())) return true;
  if (!former.ok()) return absl::IsPermissionDenied(former.status()) && say_that_it("the token may not write");
  const consulpb::Registration& node = former->records(0);
  if (node.address() != own->records(0).address() && node.node_uuid() != NodeId(options_, name))
    return say_that_it("has another address");
  if (!HasFailed(node)) return false;
  std::set<std::string> moved;
  for (const consulpb::Registration& record : own->records()) moved.insert(record.id());
  for (const consulpb::Registration& record : former->records()) {
    if (moved.contains(record.id()) || registrar_.HasRemoved(record.id())) continue;
    if (awaited_.insert(name).second) say_that_it("stays until its instance " + record.id() + " is registered again");
    return false;
  }
  if (link_.Ask(NodeRemoval(name), options_.ttl).status != 200) return false;
  say_("removed this host's former node " + name);
  return true;
}

}  // namespace keel::ctl::agent
