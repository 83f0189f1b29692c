#pragma once

#include "tools/keelctl/commands.h"

namespace keel::ctl {

// Adds `run` to the group `service`.
void AddServiceRunCommand(CLI::App& service, Context& context, Outcome& outcome);

}  // namespace keel::ctl
