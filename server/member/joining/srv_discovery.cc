#include "server/member/joining/srv_discovery.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "server/member/joining/waiting_log.h"
#include "server/transport/net/name_lookup.h"

namespace keel::server {
namespace {

absl::Status TryDiscovery(Config* config) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<Url> urls,
                        LookUpServiceUrls("etcd-server", config->discovery_srv_name, config->discovery_srv));
  std::vector<InitialMember> members;
  std::vector<Url> own_urls;
  for (const Url& url : urls) {
    const bool is_own =
        std::ranges::any_of(config->initial_advertise_peer_urls, [&](const Url& own) { return IsSamePeer(own, url); });
    if (is_own) own_urls.push_back(url);
    members.push_back({.name = is_own ? config->name : url.Target(), .peer_urls = {url}});
  }
  if (own_urls.size() != 1) {
    return absl::UnavailableError(
        absl::StrCat("exactly one SRV record must lead to --initial-advertise-peer-urls, but the records give ",
                     FormatInitialCluster(members)));
  }
  // All members must derive their ids from the same spelling of the URLs.
  config->initial_advertise_peer_urls = own_urls;
  config->initial_cluster = members;
  return absl::OkStatus();
}

}  // namespace

void DiscoverInitialCluster(Config* config) {
  WaitingLog log("waiting for the records of --discovery-srv");
  for (absl::Status found = TryDiscovery(config); !found.ok(); found = TryDiscovery(config)) {
    log.Say(std::string(found.message()));
    absl::SleepFor(absl::Seconds(1));
  }
}

}  // namespace keel::server
