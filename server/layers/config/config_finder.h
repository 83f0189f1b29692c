#pragma once

// Finds the prefixes that hold configurations, by the records that their releases have left.

#include <map>
#include <string>
#include <vector>

#include "server/frontend/rest/reading.h"

namespace keel::server::configs {

// Returns the configurations that hold `key`, innermost first, or none if the caller may not read the key.
std::vector<std::string> ConfigsAbove(rest::Reading& reading, const std::string& key);
// Returns up to `max` configurations that begin with `prefix` and that the caller may read. Each maps to the key of its
// newest entry, which is empty if it has no history.
std::map<std::string, std::string> ConfigsBelow(rest::Reading& reading, const std::string& prefix, size_t max);

}  // namespace keel::server::configs
