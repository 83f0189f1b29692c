#pragma once

// Finds the instance that a request of an agent's API means by an id (docs/consul.md, "Nodes").

#include <string>
#include "server/layers/discovery/consul/api_call.h"

namespace keel::server::consul {

// Returns the node of the instance, or the caller's own if there is none for it. Returns kNotFound if the caller may
// mean an instance of another host, but that would be a guess.
absl::StatusOr<std::string> NodeOfInstance(const ApiCall& call, rest::Reading& reading, const std::string& id);
// Returns the node of the check, or else the caller's own.
std::string NodeOfCheck(const ApiCall& call, rest::Reading& reading, const std::string& check);

// Returns the name as the catalog spells it, since the names of nodes ignore case. An unknown name stays as it is.
std::string StoredNodeName(rest::Reading& reading, const std::string& name);

}  // namespace keel::server::consul
