#pragma once

#include <ostream>
#include <string>
#include <vector>
#include "keel/client.h"
#include "tools/keelctl/child_command.h"

namespace keel::ctl {

// Runs a command with a watch event in its environment, under both etcdctl's and Keel's variable names. A key or value
// that a variable cannot hold is left out, with a warning on `err`. Both are always available in the files named by
// KEEL_WATCH_KEY_FILE and KEEL_WATCH_VALUE_FILE.
absl::StatusOr<CommandEnd> RunEventCommand(const std::vector<std::string>& command, const ResponseHeader& header,
                                           const Event& event, std::ostream& err);

}  // namespace keel::ctl
