#include "tools/keelctl/agent/former_nodes.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include "absl/strings/str_cat.h"
#include "server/layers/discovery/model/layout.h"
#include "tools/keelctl/agent/node_lease.h"

namespace keel::ctl::agent {
namespace {

struct NodeFacts {
  std::string id;  // This is empty if the catalog does not show the node.
  std::string address;
  bool has_failed = false;
};

// Returns nullopt if no member has answered.
std::optional<NodeFacts> AskAboutNode(MemberLink& link, const std::string& name) {
  const auto get = [&](const char* route) {
    return nlohmann::json::parse(link.Ask({.method = "GET", .path = route + name}, kRenewalPatience).body, nullptr,
                                 /*allow_exceptions=*/false);
  };
  nlohmann::json listing = get("/v1/catalog/node/");
  nlohmann::json checks = get("/v1/health/node/");
  if (listing.is_discarded() || !checks.is_array()) return std::nullopt;
  NodeFacts facts;
  if (!listing.is_object() || !listing["Node"].is_object()) return facts;
  if (const nlohmann::json& id = listing["Node"]["ID"]; id.is_string()) facts.id = id;
  if (const nlohmann::json& address = listing["Node"]["Address"]; address.is_string()) facts.address = address;
  facts.has_failed = std::any_of(checks.begin(), checks.end(), [](nlohmann::json& check) {
    return check.is_object() && check["CheckID"] == server::consul::kSerfHealth && check["Status"] == "critical";
  });
  return facts;
}

}  // namespace

FormerNodes::FormerNodes(const Options* options, std::set<std::string> names, MemberLink* link, Say say,
                         std::function<void()> on_done)
    : options_(*options), names_(std::move(names)), link_(*link), say_(std::move(say)), on_done_(std::move(on_done)) {
  if (!names_.empty()) job_.Start();
}

absl::Duration FormerNodes::Step() {
  std::erase_if(names_, [this](const std::string& name) { return Retire(name); });
  if (!names_.empty()) return std::clamp((Clock::Real().Now() - started_at_) / 10, absl::Seconds(1), absl::Minutes(10));
  on_done_();
  return Job::kUntilWoken;
}

bool FormerNodes::Retire(const std::string& name) {
  const std::optional<NodeFacts> own = AskAboutNode(link_, options_.node);
  if (!own.has_value() || own->id != NodeId(options_, options_.node) || own->has_failed) return false;
  const std::optional<NodeFacts> former = AskAboutNode(link_, name);
  if (!former.has_value()) return false;
  const auto leave_alone = [&](const std::string& why) {
    say_(absl::StrCat("this --data-dir has stood for the node ", name, ", which ", why,
                      "; if that was this host, remove it with catalog/deregister"));
    return true;
  };
  if (former->id.empty()) return leave_alone("is gone or hidden from the token");
  if (former->address != own->address && former->id != NodeId(options_, name))
    return leave_alone("has another address");
  if (!former->has_failed) return false;
  const server::HttpResponse answer = link_.Ask(NodeRemoval(name), options_.ttl);
  if (answer.status == 403) return leave_alone("the token may not write");
  if (answer.status == 200) say_("removed this host's former node " + name);
  return answer.status == 200;
}

}  // namespace keel::ctl::agent
