#pragma once

// The lobby is where a member with --join stays before it opens its data.

#include <functional>
#include <optional>
#include "absl/status/statusor.h"
#include "server/cluster/joining/join_peers.h"
#include "server/member/bootstrap.h"
#include "server/member/joining/join_file.h"

namespace keel::server {

JoinPeers::Options JoinPeersOptionsOf(const Config& config, const PeerTls& tls);

// Returns true if a peer has shown that the data directory is an older copy of itself.
bool IsOutdatedCopy(const std::string& data_dir);

// Bootstraps a member that runs with --join. It blocks until the member has a cluster, however long that takes, and
// answers the other members at the peer port meanwhile. `on_wait` is called when such a wait begins.
absl::StatusOr<Bootstrapped> BootstrapByJoining(Config* config, const PeerTls& tls, JoinFile* file,
                                                storage::RaftLogObserver* observer,
                                                const std::function<void()>& on_wait);

}  // namespace keel::server
