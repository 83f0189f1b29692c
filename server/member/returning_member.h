#pragma once

// A member that starts on data it has: its directory says who it is, its flags say where it and the others are now.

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
  std::vector<storage::MemberRecord> members;  // As the state has them; none: it has no state yet.
};

// kFailedPrecondition: the flags describe a new cluster, and it is not only addresses that differ from this member's.
// Asks the members that they name when that has to be known.
absl::Status CheckFlags(const Config& config, const ReturningMember& member);

// Where --initial-cluster has the other members, if the state has them elsewhere: they may have moved together.
std::vector<PeerAddress> HintsOf(const Config& config, const ReturningMember& member);

// See own_address.h.
bool HasMoved(const Config& config, const ReturningMember& member);

// As the list of members has them: sorted.
std::vector<std::string> UrlTexts(const std::vector<Url>& urls);

}  // namespace keel::server
