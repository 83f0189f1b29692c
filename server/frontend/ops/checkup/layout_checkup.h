#pragma once

// Implements the `keelctl doctor` checks for --join and --zone. Does no I/O.

#include <vector>
#include "server/frontend/ops/checkup/checkup.h"

namespace keel {

// Returns why the member waits before its start, or an empty string.
std::string WhyWaiting(const MemberFacts& member);

// Warns of members that run with --drill.
std::vector<Finding> ExamineDrills(const ClusterFacts& facts);

// Finds two processes that run as the same member.
std::vector<Finding> ExamineTwins(const ClusterFacts& facts);

// Says why new or restored members await a founding, or their admission to one.
std::vector<Finding> ExamineFounding(const ClusterFacts& facts);

// Returns the ID in hex of a member that was refused for its data from another founding, or an empty string.
std::string RefusedMemberOf(const ClusterFacts& facts);

// If a cluster with --join has lost its quorum, names the member with the newest log and the command that recovers.
std::vector<Finding> ExamineRecovery(const ClusterFacts& facts);

// Checks the wanted size, the zones and former members' data. Says nothing about a feature that is not in use.
std::vector<Finding> ExamineLayout(const ClusterFacts& facts, const std::vector<const MemberFacts*>& voters);

}  // namespace keel
