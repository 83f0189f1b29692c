#pragma once

// The files of server/frontend/console/web, which the build puts into the program.

#include <string_view>

#include "server/transport/net/http_message.h"

namespace keel::server {

// Serves the embedded file `name`, such as "app.js", with status 200, 304 or 404. An empty name means the index page.
HttpResponse StaticFile(std::string_view name, const HttpRequest& request);

}  // namespace keel::server
