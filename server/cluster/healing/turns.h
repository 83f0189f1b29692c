#pragma once

// Voters that find damage at the same moment would each see the others connected, and take the quorum with them. So a
// voter first sets Standing.asks_to_leave, and then makes a survey. Of any two, at least one sees the other's request.
// This needs neither a clock nor I/O.

#include <cstdint>
#include "server/cluster/healing/standing.h"

namespace keel::server {

enum class TurnStep : uint8_t {
  kAsk,        // Make or keep the request, and look again.
  kStandBack,  // Withdraw it in favour of a member with a lower id, and look again.
  kLeave,      // Keep it, and restart.
};

// REQUIRES: `own` has shown its value of `asks_to_leave` since before the survey began.
TurnStep NextTurn(const joining::Standing& own, const Survey& survey);

}  // namespace keel::server
