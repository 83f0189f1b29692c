#pragma once

#include <ostream>
#include <string>
#include <vector>
#include "keel/client.h"
#include "tools/keelctl/child_command.h"

namespace keel::ctl {

// Runs a command with a watch's event in its environment, under etcdctl's names and Keel's. A key or value that a
// variable cannot hold is left out, and `err` says so. KEEL_WATCH_KEY_FILE and KEEL_WATCH_VALUE_FILE always name files
// with them.
absl::StatusOr<CommandEnd> RunEventCommand(const std::vector<std::string>& command, const ResponseHeader& header,
                                           const Event& event, std::ostream& err);

}  // namespace keel::ctl
