#pragma once

// These rules of Decide() apply if the cluster may have gone on elsewhere: on a copy, on the other side of a fork,
// after a recovery or without this member.

#include "server/cluster/healing/findings.h"

namespace keel::server {

// The member must have data.
Verdict DecideOnOtherSides(const Findings& findings);

}  // namespace keel::server
