#include "tools/keelctl/cluster/member_environment.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "base/url.h"

namespace keel::ctl {
namespace {

constexpr int kClientPort = 2379;
constexpr int kPortMax = 65535;
constexpr char kLoopback[] = "127.0.0.1";

std::string HexId(const Member& member) { return std::string(absl::StrCat(absl::Hex(member.id))); }

bool IsLoopback(const Url& url) {
  return url.host == "localhost" || url.host == "::1" || absl::StartsWith(url.host, "127.");
}

// Returns a URL to listen on. A host name becomes 0.0.0.0, because it may resolve to any of the machine's addresses.
Url ListenOn(Url url) {
  const bool is_address =
      url.host.find_first_not_of("0123456789.") == std::string::npos || url.host.find(':') != std::string::npos;
  if (!url.is_unix() && !is_address && url.host != "localhost") url.host = "0.0.0.0";
  return url;
}

// Returns peer port minus client port for the running members, which is usually 1.
int PortsApart(const MembersResponse& response) {
  for (const Member& member : response.members) {
    if (member.client_urls.empty() || member.peer_urls.empty()) continue;
    const auto client = ParseUrl(member.client_urls.front());
    const auto peer = ParseUrl(member.peer_urls.front());
    if (client.ok() && peer.ok() && client->port != 0 && peer->port != 0) return peer->port - client->port;
  }
  return 1;
}

// The peer port may have TLS although the client port has none, as with a join secret, or the reverse.
Url::Scheme ClientScheme(const MembersResponse& response, Url::Scheme fallback) {
  for (const Member& member : response.members) {
    const auto client = ParseUrl(member.client_urls.empty() ? "" : member.client_urls.front());
    if (client.ok() && !client->is_unix()) return client->scheme;
  }
  return fallback;
}

// Returns "n1=http://a:2380,n2=...". The flag needs unique names, so a member whose name is empty or taken is named by
// its id. That is harmless, because members match each other by URL.
std::string InitialCluster(const std::string& name, const MembersResponse& response) {
  std::set<std::string> taken = {name};
  std::vector<std::string> cluster;
  for (const Member& member : response.members) {
    std::string called = name;
    if (member.id != response.member->id) {
      const bool has_own = !member.name.empty() && taken.insert(member.name).second;
      called = has_own ? member.name : HexId(member);
    }
    for (const std::string& url : member.peer_urls) cluster.push_back(absl::StrCat(called, "=", url));
  }
  return absl::StrJoin(cluster, ",");
}

void AddOnce(const Url& url, std::vector<std::string>* urls) {
  std::string text = url.ToString();
  if (std::find(urls->begin(), urls->end(), text) == urls->end()) urls->push_back(std::move(text));
}

}  // namespace

std::string MemberEnvironment(std::string name, const MembersResponse& response) {
  if (name.empty()) name = HexId(*response.member);
  const int apart = PortsApart(response);
  std::vector<std::string> listen_peer;
  std::vector<std::string> listen_client;
  std::vector<std::string> advertise_client;
  for (const std::string& text : response.member->peer_urls) {
    const auto peer = ParseUrl(text);
    if (!peer.ok()) continue;  // Skip an invalid URL. The new member reports it at startup.
    AddOnce(ListenOn(*peer), &listen_peer);
    if (peer->is_unix()) continue;
    Url client = *peer;
    client.scheme = ClientScheme(response, peer->scheme);
    const int port = peer->port - apart;
    client.port = static_cast<uint16_t>(port > 0 && port <= kPortMax ? port : kClientPort);
    AddOnce(client, &advertise_client);
    AddOnce(ListenOn(client), &listen_client);
    // The member also listens on loopback, for local clients.
    if (IsLoopback(client) || ListenOn(client).host == "0.0.0.0") continue;
    client.host = kLoopback;
    AddOnce(client, &listen_client);
  }
  std::string text;
  const auto line = [&text](std::string_view variable, const std::string& value) {
    // Escapes the value, because a shell reads these lines and member names may hold any character.
    const std::string quoted = absl::StrReplaceAll(value, {{"\\", "\\\\"}, {"\"", "\\\""}, {"$", "\\$"}, {"`", "\\`"}});
    if (!value.empty()) absl::StrAppend(&text, "ETCD_", std::string(variable), "=\"", quoted, "\"\n");
  };
  line("NAME", name);
  line("INITIAL_CLUSTER", InitialCluster(name, response));
  line("INITIAL_ADVERTISE_PEER_URLS", absl::StrJoin(response.member->peer_urls, ","));
  line("INITIAL_CLUSTER_STATE", "existing");
  line("LISTEN_PEER_URLS", absl::StrJoin(listen_peer, ","));
  line("LISTEN_CLIENT_URLS", absl::StrJoin(listen_client, ","));
  line("ADVERTISE_CLIENT_URLS", absl::StrJoin(advertise_client, ","));
  return text;
}

std::string UnreachableMembers(const MembersResponse& response) {
  const auto is_local = [](const Member& member) {
    return std::all_of(member.peer_urls.begin(), member.peer_urls.end(), [](const std::string& text) {
      const auto url = ParseUrl(text);
      return url.ok() && (url->is_unix() || IsLoopback(*url));
    });
  };
  if (is_local(*response.member)) return "";  // The new member is on the same machine as all others.
  std::vector<std::string> unreachable;
  for (const Member& member : response.members) {
    if (member.id == response.member->id || !is_local(member)) continue;
    unreachable.push_back(absl::StrCat(member.name.empty() ? HexId(member) : member.name, " (",
                                       absl::StrJoin(member.peer_urls, ","), ")"));
  }
  if (unreachable.empty()) return "";
  return absl::StrCat("the new member will not reach ", absl::StrJoin(unreachable, ", "),
                      " from another machine: let it listen on an address that others reach, and tell the cluster with "
                      "`member update`");
}

}  // namespace keel::ctl
