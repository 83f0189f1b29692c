#pragma once

// Asks peers for their versions, on behalf of a VersionKeeper.

#include <cstdint>
#include <memory>
#include <vector>

#include "server/cluster/versions/version_keeper.h"
#include "server/store/member.h"
#include "server/transport/net/tls_source.h"

namespace keel::server {

// Asks `members` for their versions. Answers from another cluster are ignored.
VersionKeeper::Answers AskVersions(const std::vector<storage::MemberRecord>& members, uint64_t cluster_id,
                                   const std::shared_ptr<TlsSource>& tls, absl::Duration election_timeout);

// Implements Member::downgrade_obstacles.
std::vector<std::string> AskDowngradeObstacles(const Member* member, const std::shared_ptr<TlsSource>& tls,
                                               uint32_t version);

}  // namespace keel::server
