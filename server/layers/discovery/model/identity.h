#pragma once

// Decides which registrations are the same instance, and who may stand for a node (docs/consul.md, "Nodes").

#include <string>
#include <vector>
#include "proto/consul.pb.h"
#include "server/store/apply/overlay.h"

namespace keel::server::consul {

// Returns whether the node is only the address from which its instances were registered.
bool IsCallersNode(const consulpb::Registration& node);

// Visits the instances with this id on any node, until `visit` returns false.
void ForEachWithId(Overlay& keys, const std::string& id, absl::FunctionRef<bool(const consulpb::Registration&)> visit);

// Returns the callers' nodes, other than `node`, that have an instance with the same id, service and host.
std::vector<std::string> NodesOfTwins(Overlay& keys, const consulpb::Registration& instance,
                                      const consulpb::Registration& node);

// Marks the instances that shared their id with one that is being removed. The last of them would otherwise pass for
// the owner of the id, and a repeated request would remove it too.
void MarkNamesakes(Overlay& keys, const consulpb::Registration& removed);
// Returns whether the id alone names the instance, so that a caller on another host may mean it.
bool HasOwnId(Overlay& keys, const consulpb::Registration& instance);

// Returns an error if the agent that sends the node's record `given` must not replace the one in `stored`.
absl::Status CheckAgentClaim(const consulpb::Add& add, const consulpb::Registration& given,
                             const consulpb::Registration& stored, Overlay& keys);
// An agent recognises the refusals of CheckAgentClaim() by this beginning.
inline constexpr char kNodeTakenText[] = "another agent has the node name ";

}  // namespace keel::server::consul
