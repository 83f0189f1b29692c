#pragma once

// The questions of a VersionKeeper, over the peer port.

#include <cstdint>
#include <memory>
#include <vector>

#include "server/cluster/versions/version_keeper.h"
#include "server/transport/net/tls_source.h"

namespace keel::server {

// As VersionKeeper::Options::ask. An answer for another cluster counts as none.
VersionKeeper::Answers AskVersions(const std::vector<storage::MemberRecord>& members, uint64_t cluster_id,
                                   const std::shared_ptr<TlsSource>& tls, absl::Duration election_timeout);

}  // namespace keel::server
