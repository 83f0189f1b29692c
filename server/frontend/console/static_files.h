#pragma once

// The files of server/frontend/console/web, which the build puts into the program.

#include <string_view>

#include "server/transport/net/http_message.h"

namespace keel::server {

// Answers a GET of `name` ("app.js"; empty: the page itself) with the file, 304 or 404.
HttpResponse StaticFile(std::string_view name, const HttpRequest& request);

}  // namespace keel::server
