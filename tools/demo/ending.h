#pragma once

// The two ways in which the demo ends. Both print what the user can try next.

#include <optional>
#include <string>

#include "keel/options.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel::demo {

void SuggestNextSteps(const std::string& keelctl_dir);

// Prints how to reach `cluster`, and returns after SIGINT, SIGTERM or SIGHUP. `tls` has the files of its clients.
void KeepUntilSignal(const tools::LocalCluster& cluster, const std::optional<TlsOptions>& tls,
                     const std::string& keelctl_dir);

}  // namespace keel::demo
