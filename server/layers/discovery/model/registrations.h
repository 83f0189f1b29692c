#pragma once

// Facts about the registered instances and nodes.

#include <optional>
#include <string>
#include "proto/consul.pb.h"
#include "server/layers/discovery/model/context.h"
#include "server/store/apply/overlay.h"
#include "server/store/rights/needs.h"

namespace keel::server::consul {

inline constexpr size_t kCheckOutputBytesMax = 4096;

// Returns the node's record. A node that has none gets one with only its name.
consulpb::Registration ReadNode(Overlay& keys, const std::string& node);
// Returns the instance or the node that has the check.
std::optional<consulpb::Registration> OwnerOfCheck(Overlay& keys, const std::string& node, const std::string& check);
// Returns null if there is no such check.
const consulpb::Check* FindCheck(const consulpb::Registration& owner, const std::string& id);

// Returns the check with the worst health among an instance's and its node's. It is a passing one if they have none.
const consulpb::Check& WorstCheck(const consulpb::Registration& instance, const consulpb::Registration& node);
// Returns the IP address or host name at which an instance, or the node itself, is reached.
const std::string& HostOf(const consulpb::Registration& instance, const consulpb::Registration& node);

// Returns the rights to see or change an instance or a node. For an instance they are the rights to its public keys.
Needs NeedsOf(Access access, const consulpb::Registration& registration);
// Returns kInvalidArgument if the request is beyond a limit, or has a name that cannot be part of a key.
absl::Status Validate(const consulpb::Add& add, uint32_t version = kAgentRulesVersion);
// An address may be any text, such as a URL. This says whether it is an IP address or a host name.
bool IsHost(const std::string& address);
const char* HealthName(consulpb::Health health);

// Returns whether the check fails, and has a DeregisterCriticalServiceAfter for its instance.
inline bool LeadsToRemoval(const consulpb::Check& check) {
  return check.health() == consulpb::CRITICAL && check.remove_after_ms() > 0 && !check.service_id().empty();
}

}  // namespace keel::server::consul
