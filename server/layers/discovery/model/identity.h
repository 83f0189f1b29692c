#pragma once

// Decides which registrations are the same instance, and who may stand for a node (docs/consul.md, "Nodes").

#include <string>
#include <vector>
#include "absl/time/time.h"
#include "proto/consul.pb.h"
#include "server/store/apply/overlay.h"

namespace keel::server::consul {

// Returns whether the node is only the address from which its instances were registered.
bool IsCallersNode(const consulpb::Registration& node);

// Returns whether `keelctl import consul` has made the node for the host of one of Consul's agents.
bool IsImportedNode(const consulpb::Registration& node);
// Returns whether the instance was last registered by its node's agent.
bool IsFromAgent(const consulpb::Registration& instance);
// Returns whether the instance has a check that waits for its program to register it again.
bool AwaitsItsProgram(const consulpb::Registration& instance);
// Marks the checks that an import of version 0.3 has stored for the instance, as later imports mark theirs.
void MarkImportedChecks(Overlay& keys, consulpb::Registration* instance);

// Visits the instances with this id on any node, until `visit` returns false.
void ForEachWithId(Overlay& keys, const std::string& id, absl::FunctionRef<bool(const consulpb::Registration&)> visit);

// Returns the nodes, other than `node`, that have an instance with the same id, service and host. Only the instances on
// callers' nodes and imported ones count.
std::vector<std::string> NodesOfTwins(Overlay& keys, const consulpb::Registration& instance,
                                      const consulpb::Registration& node);

// Marks the instances that shared their id with one that is being removed. The last of them would otherwise pass for
// the owner of the id, and a repeated request would remove it too.
void MarkNamesakes(Overlay& keys, const consulpb::Registration& removed);
// Notes the departure of an instance from its address, for its host, its node and, unless it is empty, `caller`.
void NoteFormerOwners(Overlay& keys, const consulpb::Registration& instance, const std::string& caller);
// Returns whether the id alone names the instance, so that a caller on another host may mean it.
bool HasOwnId(Overlay& keys, const consulpb::Registration& instance);

// Returns the ID that `add` gives its node, or an empty string.
std::string NodeIdIn(const consulpb::Add& add);
// Returns the node that has this ID under another name, or an empty string. It is no caller's node. An agent's node
// cannot be renamed, so its ID gives an error. An agent gets its own ID, whoever has registered that meanwhile.
absl::StatusOr<std::string> NodeRenamedBy(Overlay& keys, const consulpb::Add& add);
// Returns whether a lookup of `text` may mean the node with this ID. Its first eight digits suffice.
bool AbbreviatesNodeId(const std::string& text, const std::string& id);
// Keeps the index for NodeRenamedBy() up to date when a node's record changes. A record that is absent is empty.
void IndexNodeUuid(Overlay& keys, const consulpb::Registration& before, const consulpb::Registration& after);

// Returns an error if the agent that sends the node's record `given` must not replace the one in `stored`.
absl::Status CheckAgentClaim(const consulpb::Add& add, const consulpb::Registration& given,
                             const consulpb::Registration& stored, Overlay& keys);
// The leader removes a node whose agent has been silent for this long.
inline constexpr absl::Duration kDeadNodeKept = absl::Hours(72);
// An agent recognises the refusals of CheckAgentClaim() by this beginning.
inline constexpr char kNodeTakenText[] = "another agent has the node name ";

}  // namespace keel::server::consul
