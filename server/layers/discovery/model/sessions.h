#pragma once

#include <optional>
#include <string>
#include "proto/consul.pb.h"
#include "server/layers/discovery/model/context.h"

namespace keel::server::consul {

int64_t LockDelaySeconds(const consulpb::Session& session);
// A session whose lease has ended is expired. It takes no lock, but holds its locks until the leader ends it.
bool IsExpired(Overlay& keys, const consulpb::Session& session);
// Only its creator and root may use a session. One without a creator is guarded like a lease: its user must be allowed
// to write all the keys that it holds.
absl::Status AuthorizeUse(const consulpb::Session& session, const CommandContext& context);

absl::Status CreateSession(consulpb::Session session, const CommandContext& context);
absl::Status EndSession(const consulpb::EndSession& request, const CommandContext& context);
// Ends the sessions below a BoundPrefix().
void EndBoundSessions(const CommandContext& context, const std::string& prefix);
// Ends the sessions that depend on any check of the node. Returns false if it has left some for the next command.
bool EndSessionsOfNode(const CommandContext& context, const std::string& node);

// Counts how often sessions depend on those checks of the node that can fail.
int64_t CountFallibleBindings(Overlay& keys, const std::string& node);

}  // namespace keel::server::consul
