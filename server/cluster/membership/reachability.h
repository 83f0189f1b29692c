#pragma once

// Explains why others cannot reach a member, and names the setting to change.

#include <string>
#include <vector>

#include "base/url.h"

namespace keel::server {

// Returns whether the host is a loopback address or "localhost". Does no DNS lookup.
bool IsLoopback(const Url& url);

// The local settings that WhyUnreachable() checks for mistakes.
struct PeerPortFacts {
  std::vector<Url> listen;                 // --listen-peer-urls
  std::vector<Url> advertised;             // --initial-advertise-peer-urls
  std::vector<Url> others;                 // The peer URLs of the other members.
  std::vector<std::string> own_addresses;  // The addresses of this machine's network interfaces.
};
// Returns why other members cannot reach this one, or an empty string if no reason is found.
std::string WhyUnreachable(const PeerPortFacts& port);

// The facts that explain why a member has no leader some time after its start.
struct Contacts {
  size_t voters = 0;    // The number of voters, including this member if it votes.
  size_t reached = 0;   // Others that this member has reached.
  size_t callers = 0;   // Others that have reached this member.
  std::string address;  // The address at which the others dial this member.
};
std::string WhyNoLeader(const Contacts& contacts);

// Returns the IP addresses of this machine's network interfaces, in the format of Url::host.
// With a `name`, only that interface counts.
std::vector<std::string> InterfaceAddresses(const std::string& name = "");

}  // namespace keel::server
