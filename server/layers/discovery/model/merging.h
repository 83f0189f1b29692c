#pragma once

// Merges records that stand for the same host or instance: an imported node and its agent's, and the twins that version
// 0.3 has stored. Nothing is given up on which a session depends.

#include <string>
#include <vector>
#include "proto/consul.pb.h"
#include "server/layers/discovery/model/context.h"

namespace keel::server::consul {

// Gives a new agent's node the maintenance mode of the caller's node `former`. An imported node also hands over its
// other checks and its imported instances, and goes if it has no others.
absl::Status InheritNode(const std::string& former, const std::string& heir, const CommandContext& context);

// Returns whether version 0.3 has stored the instance, and another node has a better record of it.
bool IsLeftoverTwin(Overlay& keys, const consulpb::Registration& instance);
consulpb::Request TwinRemoval(const std::string& node, const std::string& id);
// Returns the requests that merge nodes which have one address, and whose names differ only in case.
std::vector<consulpb::Request> NodeMergers(Overlay& keys);
// Executes one of those requests, if it is still due. A large node needs several.
absl::Status MergeTwin(const consulpb::Remove& remove, const CommandContext& context);

}  // namespace keel::server::consul
