#pragma once

// Finds the instance that a request of an agent's API means by an id (docs/consul.md, "Nodes").

#include <string>
#include "server/layers/discovery/consul/api_call.h"

namespace keel::server::consul {

// Says whether a request can take an instance out of service.
enum class Effect { kMayWithdraw, kHarmless };

// Returns the node of the instance, or the caller's own if there is none for it. Returns kNotFound if the caller may
// mean an instance of another host, but that would be a guess.
absl::StatusOr<std::string> NodeOfInstance(const ApiCall& call, rest::Reading& reading, const std::string& id,
                                           Effect effect = Effect::kMayWithdraw);
// Returns the node of the check, or else the caller's own.
std::string NodeOfCheck(const ApiCall& call, rest::Reading& reading, const std::string& check,
                        Effect effect = Effect::kMayWithdraw);

// Returns the name as the catalog spells it, since the names of nodes ignore case. An unknown name stays as it is.
std::string StoredNodeName(rest::Reading& reading, const std::string& name);
// Does the same for the id of one of the node's instances.
std::string StoredInstanceId(rest::Reading& reading, const std::string& node, const std::string& id);
// Returns an error if the node's name in `add` belongs to a healthy node with another ID.
absl::Status CheckNodeName(rest::Reading& reading, const consulpb::Add& add);
// Returns the caller's node from which the agent that joins with `add` may take over, or an empty string.
std::string NodeToInherit(rest::Reading& reading, const consulpb::Add& add);

}  // namespace keel::server::consul
