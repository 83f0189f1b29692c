#pragma once

#include "server/member/config.h"

namespace keel::server {

// Fills config->initial_cluster from the SRV records of --discovery-srv. It blocks until they list this member.
void DiscoverInitialCluster(Config* config);

}  // namespace keel::server
