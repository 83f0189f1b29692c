#pragma once

#include "tools/keelctl/commands.h"

namespace keel::ctl {

// Adds `run` and `pull` below `config`.
void AddConfigRunCommands(CLI::App& config, Context& context, Outcome& outcome);

}  // namespace keel::ctl
