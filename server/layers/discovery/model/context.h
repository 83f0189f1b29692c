#pragma once

#include "server/store/apply/command_family.h"

namespace keel::server::consul {

// From this version on, commands are bounded, and unowned sessions are guarded.
inline constexpr uint32_t kBoundedRulesVersion = 4;
// From this version on, nodes may have agents, instances move with their checks, and catalog records name the checks.
inline constexpr uint32_t kAgentRulesVersion = 4;

// Says who may use a session that was created while authentication was off.
enum class UnownedSessions { kOpenToAnyUser, kGuardedByTheirKeys };

// What one command may use, and its rules. The defaults are those of version 0.3.
struct CommandContext : FamilyContext {
  // What the command may still spend on work whose size depends on stored data, in bytes with a surcharge for each
  // object. Where it runs out is part of the command's effect.
  mutable int64_t work_left = INT64_MAX;
  UnownedSessions unowned_sessions = UnownedSessions::kOpenToAnyUser;
};

}  // namespace keel::server::consul
