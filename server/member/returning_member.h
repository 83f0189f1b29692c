#pragma once

// Checks the flags of a member that restarts with existing data. The data directory determines its identity, and the
// flags give the current addresses of it and its peers.

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "server/cluster/membership/own_address.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/member/config.h"
#include "storage/data_dir.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct ReturningMember {
  storage::MemberIdentity identity;
  std::string data_dir;
  bool has_outgrown_flags = false;
  std::vector<storage::MemberRecord> members;  // The members in the state. Empty if there is no state yet.
};

// Returns kFailedPrecondition if the flags describe a different cluster than the data directory does. Changed addresses
// are allowed. It may query the members in --initial-cluster.
absl::Status CheckFlags(const Config& config, const ReturningMember& member);

// Returns the addresses in --initial-cluster that differ from the state's, because the other members may have moved
// too.
std::vector<PeerAddress> HintsOf(const Config& config, const ReturningMember& member);

// Returns true if the member has moved to the peer URLs in its flags, so the member list is outdated (own_address.h).
bool HasMoved(const Config& config, const ReturningMember& member);

// Returns the URLs sorted, as the member list stores them.
std::vector<std::string> UrlTexts(const std::vector<Url>& urls);

}  // namespace keel::server
