#pragma once

// How the C++ client tells a member that the acks of its pings may take seconds (docs/protocol.md, "Transport").

#include <string_view>

#include "absl/time/time.h"

namespace keel {

// Ends the user agent of a client that waits at least kSlowPingAcksTimeoutMin for an ack.
inline constexpr std::string_view kSlowPingAcksToken = "keel-slow-ping-acks";
inline constexpr absl::Duration kSlowPingAcksTimeoutMin = absl::Seconds(5);

}  // namespace keel
