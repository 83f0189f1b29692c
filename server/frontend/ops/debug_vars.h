#pragma once

#include <string>

#include "server/store/member.h"

namespace keel::server {

// Returns the JSON of /debug/vars, which describes this process and its Raft state under etcd's names
// (docs/compatibility.md, "HTTP endpoints").
std::string DebugVars(const Member& member);

}  // namespace keel::server
