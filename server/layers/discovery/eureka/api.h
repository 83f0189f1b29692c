#pragma once

#include "server/frontend/rest/call.h"

namespace keel::server::eureka {

// Answers a request of Eureka's REST API (docs/eureka.md).
void Serve(rest::Backend* backend, HttpRequest request, HttpDone done);

}  // namespace keel::server::eureka
