#pragma once

// The file PEERS in a data directory: the last start of each peer that this member has seen. With it, a member that has
// been restarted itself still recognises a peer that returns on an older copy of its directory.

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "server/cluster/peer/peer_identity.h"

namespace keel::server {

// A missing or damaged file names no peer.
std::vector<PeerStart> ReadPeersFile(const std::string& data_dir);
absl::Status WritePeersFile(const std::string& data_dir, const std::vector<PeerStart>& peers);

}  // namespace keel::server
