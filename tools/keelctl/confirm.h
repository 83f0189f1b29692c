#pragma once

#include <string>
#include "absl/status/status.h"
#include "tools/keelctl/cli.h"

namespace keel::ctl {

// Asks a question before a change, and returns an error unless the answer is yes. A signal ends the process meanwhile.
absl::Status Confirm(Context& context, const std::string& question);

}  // namespace keel::ctl
