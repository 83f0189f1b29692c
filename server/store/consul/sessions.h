#pragma once

#include <optional>
#include <string>
#include "proto/consul.pb.h"
#include "server/store/consul/context.h"

namespace keel::server::consul {

// A session whose lease has ended is expired. It takes no lock, but holds its locks until the leader ends it.
bool IsExpired(Overlay& keys, const consulpb::Session& session);
// Only its creator and root may use a session.
Needs NeedsToUse(const consulpb::Session& session);

absl::Status CreateSession(consulpb::Session session, const CommandContext& context);
absl::Status EndSession(const consulpb::EndSession& request, const CommandContext& context);
// Ends the sessions below a BoundPrefix().
void EndBoundSessions(const CommandContext& context, const std::string& prefix);

}  // namespace keel::server::consul
