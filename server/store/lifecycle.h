#pragma once

// The order in which the parts around a raft::Node start and stop. The server and the simulation of whole members both
// call these functions; recovery comes before them (reconcile.h).

#include "absl/functional/function_ref.h"
#include "raft/node.h"
#include "server/cluster/proposer.h"
#include "server/store/lease/lease_keeper.h"
#include "server/store/start_gate.h"
#include "server/store/watch/watch_hub.h"

namespace keel::server {

struct ReplicatedParts {
  raft::Node* node = nullptr;
  Proposer* proposer = nullptr;
  WatchHub* watch = nullptr;
  LeaseKeeper* leases = nullptr;
};

// Connects the parts to the node and starts them. `gate` opens when the member has replayed its log up to a read index.
void StartParts(const ReplicatedParts& parts, LeaseForwarder* peers, StartGate* gate);

// Returns the voter that can take over leadership soonest, or kNobody if there is none or this member is not the
// leader.
raft::MemberId ChooseSuccessor(const raft::NodeStatus& status, absl::FunctionRef<bool(raft::MemberId)> is_connected);

// Ends every call that waits for one of the parts. After a failed start, parts may be null.
void StopParts(const ReplicatedParts& parts);

}  // namespace keel::server
