#pragma once

// What keeps others from reaching a member, said in words that name the setting to change. Pure.

#include <string>
#include <vector>

#include "base/url.h"

namespace keel::server {

// Whether the host is a loopback address or "localhost"; a name that has to be looked up is not.
bool IsLoopback(const Url& url);

// Why no other member can come to `advertised`, as far as this machine can tell; empty: nothing speaks against it.
struct PeerPortFacts {
  std::vector<Url> listen;                 // --listen-peer-urls
  std::vector<Url> advertised;             // --initial-advertise-peer-urls
  std::vector<Url> others;                 // Where the other members are.
  std::vector<std::string> own_addresses;  // Of this machine's network interfaces.
};
std::string WhyUnreachable(const PeerPortFacts& port);

// Why a member has no leader some time after its start.
struct Contacts {
  size_t voters = 0;    // This member among them, if it votes.
  size_t reached = 0;   // Others that this member has reached.
  size_t callers = 0;   // Others that have reached this member.
  std::string address;  // Where they look for it.
};
std::string WhyNoLeader(const Contacts& contacts);

// Addresses of this machine's network interfaces, as URLs write them.
std::vector<std::string> InterfaceAddresses();

}  // namespace keel::server
