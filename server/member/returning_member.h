#pragma once

// Checks the flags of a member that restarts with existing data. The data directory determines its identity, and the
// flags give the current addresses of it and its peers. A `member` must have its state open.

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "server/cluster/healing/standing.h"
#include "server/cluster/membership/own_address.h"
#include "server/member/bootstrap.h"

namespace keel::server {

// Returns kFailedPrecondition if the flags describe a different cluster than the data directory does. Changed addresses
// are allowed.
absl::Status CheckFlags(const Config& config, const Bootstrapped& member, const Survey& survey);
// Does the same without the state and the peers, so it fails only if no answer of theirs could help.
absl::Status CheckFlagsAhead(const Config& config, const storage::MemberIdentity& identity);

// Returns the addresses in --initial-cluster that differ from the state's, because the other members may have moved
// too.
// REQUIRES: `member.has_moved` is set.
std::vector<PeerAddress> HintsOf(const Config& config, const Bootstrapped& member);

// Returns true if the member has moved to the peer URLs in its flags, so the member list is outdated (own_address.h).
bool HasMoved(const Config& config, const Bootstrapped& member);

// Returns the URLs sorted, as the member list stores them.
std::vector<std::string> UrlTexts(const std::vector<Url>& urls);

}  // namespace keel::server
