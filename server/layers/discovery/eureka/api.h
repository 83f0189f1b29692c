#pragma once

#include "server/frontend/rest/call.h"
#include "server/layers/discovery/callers.h"
#include "server/layers/discovery/eureka/recent_changes.h"

namespace keel::server::eureka {

// Answers a request of Eureka's REST API (docs/eureka.md). `rules` and `changes` outlive it.
void Serve(const consul::CallerRules& rules, RecentChanges* changes, rest::Backend* backend, HttpRequest request,
           HttpDone done);

}  // namespace keel::server::eureka
