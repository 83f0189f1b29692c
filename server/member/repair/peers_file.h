#pragma once

// The PEERS file in the data directory records the latest known start of each peer. It lets a member detect, even after
// its own restart, that a peer has been rolled back to an older copy of its data.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/cluster/peer/peer_identity.h"

namespace keel::server {

// Returns an empty list if the file is missing or damaged.
absl::StatusOr<std::vector<PeerStart>> ReadPeersFile(const std::string& data_dir);
absl::Status WritePeersFile(const std::string& data_dir, const std::vector<PeerStart>& peers);

}  // namespace keel::server
