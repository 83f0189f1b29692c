#include "server/cluster/membership/reachability.h"

#include <ifaddrs.h>
#include <netdb.h>

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace keel::server {
namespace {

std::string UrlList(const std::vector<Url>& urls) {
  return absl::StrJoin(urls, ",", [](std::string* out, const Url& url) { out->append(url.ToString()); });
}

bool IsAnyAddress(const Url& url) { return url.host == "0.0.0.0" || url.host == "::"; }

// Returns whether a socket bound to `listen` accepts connections to `url`, assuming that they reach this machine.
bool Hears(const Url& listen, const Url& url) {
  if (listen.is_unix() || url.is_unix()) return listen == url;
  if (listen.port != url.port) return false;
  return listen.host == url.host || IsAnyAddress(listen) || (IsLoopback(listen) && IsLoopback(url));
}

}  // namespace

bool IsLoopback(const Url& url) {
  return url.is_unix() || url.host == "localhost" || url.host == "::1" || absl::StartsWith(url.host, "127.");
}

std::string WhyUnreachable(const PeerPortFacts& port) {
  const auto is_heard = [&port](const Url& url) {
    return std::any_of(port.listen.begin(), port.listen.end(),
                       [&url](const Url& listen) { return Hears(listen, url); });
  };
  const bool here_alone = std::all_of(port.listen.begin(), port.listen.end(), IsLoopback);
  for (const Url& url : port.advertised) {
    const bool is_own = IsLoopback(url) || std::find(port.own_addresses.begin(), port.own_addresses.end(), url.host) !=
                                               port.own_addresses.end();
    if (is_own && !is_heard(url)) {
      return absl::StrCat("this member does not listen at ", url.ToString(),
                          ", the address that it gives the others; add it to --listen-peer-urls=", UrlList(port.listen),
                          " or correct --initial-advertise-peer-urls");
    }
    if (!IsLoopback(url) && here_alone) {
      return absl::StrCat(
          "this member listens for others on this machine only (--listen-peer-urls=", UrlList(port.listen),
          ") but tells them to come to ", url.ToString(), "; listen there, or on 0.0.0.0");
    }
  }
  const auto other = std::find_if_not(port.others.begin(), port.others.end(), IsLoopback);
  if (!port.advertised.empty() && std::all_of(port.advertised.begin(), port.advertised.end(), IsLoopback) &&
      other != port.others.end()) {
    return absl::StrCat("--initial-advertise-peer-urls=", UrlList(port.advertised),
                        " means another machine to each member, and one is at ", other->ToString(),
                        "; name an address of this machine that all of them reach");
  }
  return "";
}

std::string WhyNoLeader(const Contacts& contacts) {
  const size_t quorum = contacts.voters / 2 + 1;
  if (contacts.reached == 0 && contacts.callers == 0) {
    return absl::StrCat("no other member answers, and none has called; ", quorum, " of ", contacts.voters,
                        " must run and reach each other");
  }
  if (contacts.callers == 0) {
    return absl::StrCat("other members answer, but none has come to ", contacts.address,
                        ", where they look for this one; it must listen there (--listen-peer-urls) and be reached from "
                        "their machines");
  }
  if (contacts.reached == 0) {
    return "other members call this one, but it does not reach them; look for 'peer not reachable' above";
  }
  return absl::StrCat("the members that answer have no leader; ", quorum, " of ", contacts.voters,
                      " must run and reach each other");
}

std::vector<std::string> InterfaceAddresses(const std::string& name) {
  std::vector<std::string> addresses;
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) return addresses;
  for (const ifaddrs* interface = first; interface != nullptr; interface = interface->ifa_next) {
    if (interface->ifa_addr == nullptr || (!name.empty() && name != interface->ifa_name)) continue;
    const int family = interface->ifa_addr->sa_family;
    if (family != AF_INET && family != AF_INET6) continue;
    char host[NI_MAXHOST] = "";
    const socklen_t size = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    if (getnameinfo(interface->ifa_addr, size, host, sizeof host, nullptr, 0, NI_NUMERICHOST) == 0) {
      addresses.emplace_back(host);
    }
  }
  freeifaddrs(first);
  return addresses;
}

}  // namespace keel::server
