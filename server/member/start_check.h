#pragma once

#include "absl/status/status.h"
#include "server/member/config.h"

namespace keel::server {

// What a start with this configuration would refuse before it serves, as far as the machine alone can tell: settings
// that do not fit together, certificates that cannot be used, a data directory of another store or of a newer format.
// Changes nothing, and the member that uses the directory may run meanwhile; so ports and room on the disk are not
// looked at. The text says what to do.
absl::Status CheckStart(Config config);

}  // namespace keel::server
