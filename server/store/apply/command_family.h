#pragma once

// A command family holds the operations of another protocol that a transaction cannot express. It is a pure function
// from a request and the keyspace to a reply and changed keys. If it returns an error, nothing changes.

#include <functional>
#include <string>
#include "server/store/apply/overlay.h"
#include "server/store/rights/needs.h"

namespace keel::server {

// These numbers are in the log.
inline constexpr uint32_t kConsulFamily = 1;
inline constexpr uint32_t kZooKeeperFamily = 2;

// What a family may use besides the request.
struct FamilyContext {
  Overlay& keys;
  std::string user;  // Empty if authentication is off, or for a member's own request.
  // Checks the caller's rights at this position of the log.
  std::function<absl::Status(const Needs&)> authorize;
  // A member may apply or replay this entry with a version as old as this, whatever its proposer saw.
  uint32_t oldest_version = UINT32_MAX;
};

// Returns false if applying the command would stop the member, because only a later version knows it.
bool IsUnderstood(const command::FamilyCommand& command);

}  // namespace keel::server
