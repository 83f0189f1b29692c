#pragma once

// Two majorities of one cluster can serve while they cannot reach each other: after a recovery, an accepted loss or a
// start on older copies. When they meet, the side that has begun to serve later stops, as it would not have started had
// it seen the other one. This does no I/O.

#include "server/cluster/healing/standing.h"

namespace keel::server {

// Returns the leader of a side to which that of `own` has to yield, or null.
const joining::Standing* ElderRival(const joining::Standing& own, const Survey& survey);

}  // namespace keel::server
