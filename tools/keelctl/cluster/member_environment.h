#pragma once

#include <string>

#include "keel/cluster.h"

namespace keel::ctl {

// Returns the ETCD_* variables, one per line, that start the member added in `response`. The member listens on its peer
// address, or on 0.0.0.0 if that is a host name. Its client URL has the same host, with the port offset that the
// running members use. If `name` is empty, the member id is used. REQUIRES: `response.member` is set.
std::string MemberEnvironment(std::string name, const MembersResponse& response);

// Returns a warning if the new member cannot reach some peer, for example because that peer has a loopback URL.
// Otherwise returns an empty string.
std::string UnreachableMembers(const MembersResponse& response);

}  // namespace keel::ctl
