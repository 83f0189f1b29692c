#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "keel/maintenance.h"
#include "tools/keelctl/cli.h"

namespace keel::ctl {

// Scrubs one member. On a terminal it shows the progress, which it reads from the member's metrics.
absl::StatusOr<ScrubResponse> ScrubWithProgress(Context& context, Maintenance& maintenance, const std::string& endpoint,
                                                const CallOptions& call);

}  // namespace keel::ctl
