#pragma once

// A member may get a new name, but not that of another one. Its directory may be a copy, which would turn the original
// into an older copy. These functions do no I/O.

#include <cstdint>
#include <map>
#include <string>
#include "server/cluster/healing/standing.h"

namespace keel::server {

// `names` is as in Situation. Returns false if the other member's directory answers under a new name too, because the
// volumes have then only changed places.
bool TakesAnothersName(const joining::Standing& own, std::map<uint64_t, std::string> names, const Survey& survey);

// Returns the advice for the member `name` that has been started on the directory of the member `owner`.
std::string MisnamedText(const std::string& name, const std::string& owner);

}  // namespace keel::server
