#pragma once

#include <ostream>
#include <string>

#include "keel/client.h"

namespace keel::ctl {

// Gives the role what it needs to "release", "pull" or "view" the configurations below `prefix`, and prints each grant.
// It creates a missing role, and takes no right away.
absl::Status GrantConfigRights(Auth& auth, const std::string& role, const std::string& task, const std::string& prefix,
                               std::ostream& out);

}  // namespace keel::ctl
