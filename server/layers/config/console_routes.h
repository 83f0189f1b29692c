#pragma once

// The routes of the console's release view. They change together with the page, and are no interface for programs.
// Keys, prefixes, file names and contents travel in base64.

#include <string>

#include "server/layers/config/blocking_call.h"

namespace keel::server::configs {

// Takes a name such as "console/list", and returns null for an unknown one.
Route FindConsoleRoute(const std::string& name);

}  // namespace keel::server::configs
