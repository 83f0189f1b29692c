#include "tools/keelctl/agent/node_lease.h"

#include <unistd.h>
#include <fstream>
#include <nlohmann/json.hpp>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/sha256.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/model/identity.h"
#include "server/transport/http/http_text.h"

namespace keel::ctl::agent {
namespace {

constexpr absl::Duration kCatchUpPeriod = absl::Milliseconds(200);
constexpr absl::Duration kCatchUpMax = absl::Seconds(30);
// A failed node gets no sessions, so the first callers wait for it to pass.
constexpr absl::Duration kCallersWaitMax = absl::Seconds(3);
constexpr absl::Duration kCommitPatience = absl::Seconds(2);

}  // namespace

std::string NodeId(const Options& options, const std::string& node) {
  std::string machine;
  std::ifstream("/etc/machine-id") >> machine;
  char host[256] = "";
  gethostname(host, sizeof host - 1);
  Sha256 hash;
  hash.Update(absl::StrCat(machine, " ", host, " ", options.listen.ToString(), " ", node));
  std::string id = absl::BytesToHexString(hash.Finish().substr(0, 16));
  for (const size_t dash : {8u, 13u, 18u, 23u}) id.insert(dash, 1, '-');
  return id;
}

server::HttpRequest NodeRemoval(const std::string& node) {
  return {.method = "PUT", .path = "/v1/catalog/deregister", .body = server::JsonText(nlohmann::json{{"Node", node}})};
}

server::HttpResponse NodeLease::Join() {
  if (address_.empty()) {
    server::HttpResponse reached = link_.Ask({.method = "GET", .path = "/v1/status/leader"}, period_);
    address_ = link_.local_address();
    if (address_.empty() && reached.status != 200) return reached;
  }
  const std::map<std::string, std::string> meta = host_.meta();
  nlohmann::json node = {
      {"Node", options_.node}, {"ID", NodeId(options_, options_.node)},     {"Address", address_},
      {"NodeMeta", meta},      {"TTL", absl::FormatDuration(options_.ttl)}, {"Restarts", !has_joined_}};
  for (const char* network : {"lan", "wan"}) {
    node["TaggedAddresses"][network] = address_;
    node["TaggedAddresses"][absl::StrCat(network, address_.find(':') == std::string::npos ? "_ipv4" : "_ipv6")] =
        address_;
  }
  server::HttpResponse answer = link_.Ask({.method = "PUT",
                                           .path = absl::StrCat(server::consul::kAgentRoutes, "join"),
                                           .query = "dc=" + server::consul::EncodePath(options_.datacenter),
                                           .body = server::JsonText(node)},
                                          std::max(period_, kCommitPatience));
  if (answer.status == 200 || answer.status == 400) sent_meta_ = meta;
  if (answer.body == server::consul::kOtherDatacenterText) {
    return server::Text(400,
                        absl::StrCat("the files of --config-dir name the datacenter ", options_.datacenter,
                                     ", but the members have another --datacenter; correct the file or --members"));
  }
  if (answer.status != 200) return answer;
  has_joined_ = true;
  trouble_.clear();
  say_(absl::StrCat("registered as the node ", options_.node, " at ", address_));
  host_.on_joined(answer.body);
  return answer;
}

// A failed node stays so until the catalog has caught up. Otherwise instances that have died would pass with it.
server::HttpResponse NodeLease::Renew() {
  server::HttpRequest request{.method = "PUT", .path = absl::StrCat(server::consul::kAgentRoutes, "alive")};
  server::HttpResponse answer = link_.Ask(request, period_);
  if (answer.body == server::consul::kFailedNodeText) {
    back_since_ = std::min(back_since_, Clock::Real().Now());
    if (!host_.has_caught_up(back_since_)) {
      held_for_ += kCatchUpPeriod;
      if (held_for_ < std::min(3 * options_.ttl, kCatchUpMax)) return answer;
      say_("the node waits no longer, although some of its changes or checks have not arrived");
    }
    request.query = "revive=1";
    answer = link_.Ask(request, std::max(period_, kCommitPatience));
  }
  back_since_ = absl::InfiniteFuture();
  if (answer.status == 200) held_for_ = absl::ZeroDuration();
  return answer;
}

server::HttpResponse NodeLease::Leave() {
  job_.Stop();
  server::HttpResponse answer = link_.Ask(NodeRemoval(options_.node), options_.ttl);
  return answer.status == 200 ? server::HttpResponse() : answer;
}

absl::Duration NodeLease::Step() {
  server::HttpResponse answer;
  if (has_joined_) answer = Renew();
  if (answer.body == server::consul::kFailedNodeText) {
    if (std::exchange(trouble_, answer.body) != answer.body) say_(trouble_);
    if (held_for_ >= kCallersWaitMax) has_tried_ = true;
    return kCatchUpPeriod;
  }
  const bool is_first = !has_joined_;
  const bool joins = is_first || answer.body == server::consul::kUnknownAgentText ||
                     (answer.status == 200 && host_.meta() != sent_meta_);
  if (joins) answer = Join();
  if (answer.status == 200) {
    if (!std::exchange(trouble_, "").empty()) say_("the node's lease is renewed again");
    if (is_first) return absl::ZeroDuration();  // Only a renewal finds out whether the node has failed.
    has_tried_ = true;
    return joins ? kCatchUpPeriod : period_;
  }
  if (answer.body == kStoppingText) return Job::kUntilWoken;
  std::string trouble = answer.body.substr(0, 500);
  if (answer.status == 403) trouble += "; --token must be allowed to write the key /keel/nodes/" + options_.node;
  if (answer.status == 404 || answer.status == 501)
    trouble = "--members must name the Consul ports of members of version 0.4 or later";
  const bool is_news = std::exchange(trouble_, trouble) != trouble;
  const bool is_taken = trouble.starts_with(server::consul::kNodeTakenText);
  if (!has_joined_ && is_taken && host_.has_had_node && Clock::Real().Now() - started_at_ < 2 * options_.ttl) {
    if (is_news) say_("waiting for the lease of this agent's last run to end: " + trouble);
    return kCatchUpPeriod;
  }
  if (!has_joined_ && (answer.status == 400 || answer.status == 403 || is_taken)) {
    is_refused_ = true;
    return Job::kUntilWoken;
  }
  if (is_news) say_("cannot keep the node alive, and will try again: " + trouble);
  has_tried_ = true;
  return std::min(period_, absl::Seconds(1));
}

}  // namespace keel::ctl::agent
