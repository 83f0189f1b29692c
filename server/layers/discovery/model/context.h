#pragma once

#include "server/store/apply/command_family.h"

namespace keel::server::consul {

// Says who may use a session that was created while authentication was off.
enum class UnownedSessions { kOpenToAnyUser, kGuardedByTheirKeys };

// What one command may use, and its rules. The defaults are those of version 0.3.
struct CommandContext : FamilyContext {
  // What the command may still spend on freeing the locks of sessions that end.
  mutable int64_t release_bytes_left = INT64_MAX;
  UnownedSessions unowned_sessions = UnownedSessions::kOpenToAnyUser;
};

}  // namespace keel::server::consul
