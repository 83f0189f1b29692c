#pragma once

// What `keelctl agent` and the members agree on. The agent's own routes need the right to write its node:
//   PUT join    registers the node. The body is that of catalog/register, with a TTL and the flag Restarts.
//               A node that has failed stays so. The answer is that of agent/self for use during an outage.
//   PUT alive   renews the node's lease. A node that has failed needs ?revive, and then passes again.
//   GET state   is a blocking query for a consulpb::NodeState.
//               With ?ids, it has every instance and check, but only their ids, origins, periods and health, and
//               the addresses of the instances that have an origin. With ?node as well, it describes another agent's
//               node.
//   PUT report  takes the consulpb::Report of a check that the agent has run.

#include <optional>
#include <string>
#include "server/transport/net/http_message.h"

namespace keel::server::consul {

inline constexpr char kAgentRoutes[] = "/v1/agent/keel/";

inline constexpr char kNodeHeader[] = "X-Keel-Node";
// Each run of an agent makes up a secret. It shows that a request with another token comes from the agent's host.
inline constexpr char kSecretHeader[] = "X-Keel-Agent";
// A registration with this header comes from that file of the agent, and may have scripts.
inline constexpr char kFileHeader[] = "X-Keel-File";
// A registration with this header restores an earlier one. It lists the missing checks' ids in hex, between commas.
inline constexpr char kRestoreHeader[] = "X-Keel-Restore";
// A registration with this header gives a new instance a critical check, the hold, which the agent removes once the
// instance's other checks have followed. The value is the registration's age in milliseconds; a new check with a
// shorter TTL is critical.
inline constexpr char kHoldHeader[] = "X-Keel-Hold";
// The instance and the checks of a registration store the value of this header as their origin.
inline constexpr char kOriginHeader[] = "X-Keel-Origin";
inline constexpr char kOtherDatacenterText[] = "No path to datacenter";
// This refusal makes an agent join again.
inline constexpr char kUnknownAgentText[] = "the agent of this host is not registered as its node; see the agent's log";
// This refusal makes an agent bring the catalog up to date, and then revive its node.
inline constexpr char kFailedNodeText[] =
    "the node has failed, and passes again once its changes and checks have arrived";

std::string HoldCheckId(const std::string& instance);
// Percent-encodes a decoded path.
std::string EncodePath(const std::string& path);
// Returns the answer to a request whose path has an empty part, as an unset variable in a script leaves it.
std::optional<HttpResponse> AnswerUncleanPath(const HttpRequest& request);

}  // namespace keel::server::consul
