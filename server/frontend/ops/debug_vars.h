#pragma once

#include <string>

#include "server/store/member.h"

namespace keel::server {

// The answer of /debug/vars: this process and its place in Raft, as JSON, under the names that monitoring for stores of
// this kind reads (docs/compatibility.md, "HTTP endpoints").
std::string DebugVars(const Member& member);

}  // namespace keel::server
