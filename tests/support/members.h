#pragma once

// Tests start members as processes in this way:
//
//   const TempDir dir;
//   tools::LocalCluster cluster = NewCluster({.dir = dir.path()});
//   ASSERT_EQ(StartMembers(cluster, ReadProbe()), absl::OkStatus());

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel {

// Asks the member at `endpoint` once whether it serves. The usual probe is in read_probe.h.
using MemberProbe = std::function<absl::Status(const std::string& endpoint)>;

// Creates a cluster and reserves its ports, without starting it. If `options.keeld` is empty, this build's is used.
tools::LocalCluster NewCluster(tools::LocalCluster::Options options);

// Waits up to a minute until `probe` succeeds, and gives up at once if the member exits. An error includes the logs.
absl::Status AwaitMember(tools::LocalCluster& cluster, int member, const MemberProbe& probe);

// Starts all members and awaits each.
absl::Status StartMembers(tools::LocalCluster& cluster, const MemberProbe& probe);

}  // namespace keel
