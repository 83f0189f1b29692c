#include "server/layers/discovery/services/servers.h"

#include <set>
#include "absl/strings/str_cat.h"
#include "base/url.h"

namespace keel::server::consul {

std::vector<Listing> ServerListings(const Store* store, const std::function<bool(uint64_t)>& is_unreachable) {
  std::vector<Listing> servers;
  std::set<std::string> hosts;
  for (const storage::MemberRecord& member : store->facts().members()) {
    const absl::StatusOr<Url> url = ParseUrl(member.peer_urls.empty() ? "" : member.peer_urls.front());
    if (!member.votes() || !url.ok() || url->is_unix()) continue;
    auto& [instance, node] = servers.emplace_back();
    node.set_node(url->host == "localhost" ? "127.0.0.1" : url->host);
    instance.set_node(node.node());
    instance.set_service(kServersService);
    instance.set_id(hosts.insert(node.node()).second ? kServersService : absl::StrCat(kServersService, "-", url->port));
    instance.set_port(url->port);
    instance.set_passing_weight(1);
    instance.set_warning_weight(1);
    if (!is_unreachable(member.id)) continue;
    consulpb::Check& check = *instance.add_checks();
    check.set_id("service:" + instance.id());
    check.set_name("Peer connection");
    check.set_health(consulpb::CRITICAL);
    check.set_output("The member " + member.name + " cannot be reached");
  }
  return servers;
}

}  // namespace keel::server::consul
